// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/command/up_config.hpp>

#include <doctest/doctest.h>

#include <signal.h>

#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "eventually.hpp"
#include "process.hpp"
#include "tools.hpp"

using tools::contains;

namespace {

/// A cluster whose nodes are shell scripts: `$0` is --config, `$1` the file, `$3` the node's name.
std::string cluster(const tools::folder& f, const std::string& alpha, const std::string& beta,
                    const std::string& more = {}, const std::string& host = "127.0.0.1") {
  const auto node = [&host](const std::string& name, const std::string& port,
                            const std::string& script) {
    return "[[node]]\nname = \"" + name + "\"\naddress = \"" + host + ':' + port +
           "\"\nprogram = \"sh\"\narguments = [\"-c\", '''" + script + "''']\n";
  };
  return f.file("cluster.toml", "[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n" +
                                    node("alpha", "7101", alpha) + node("beta", "7102", beta) +
                                    more);
}

const std::string orderly =
    R"(trap "echo closing; exit 0" TERM; echo "$0 $1 $2 $3"; while :; do sleep 0.05; done)";

tools::process up(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "up");
  return tools::process{[arguments] { return tools::coppice(arguments, {std::cout, std::cerr}); }};
}

}  // namespace

TEST_CASE("up starts each node with the file and its name, and Ctrl-C stops them") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, orderly);
  auto p = up({file});
  REQUIRE(p.printed("alpha | --config " + file + " --node alpha\n"));
  REQUIRE(p.printed("beta  | --config " + file + " --node beta\n"));
  p.signal(SIGINT);
  CHECK(p.exit_code() == 0);
  CHECK(contains(p.output(), "beta  | has stopped\n"));
}

TEST_CASE("up derives its wait for a stop from the cluster file, unless its flag sets it") {
  using namespace std::chrono_literals;
  using coppice::command::launch_options_of;
  coppice::cluster_config config;
  CHECK(launch_options_of(config, {}).stop_deadline == 35s);
  config.cluster.stop_deadline = 1s;
  CHECK(launch_options_of(config, {}).stop_deadline == 11s);
  config.cluster.stop_deadline = 60s;
  CHECK(launch_options_of(config, {}).stop_deadline == 84s);
  CHECK(launch_options_of(config, {}).follows_file);
  CHECK(launch_options_of(config, {.stop_deadline = 3s}).stop_deadline == 3s);
  CHECK_FALSE(launch_options_of(config, {.stop_deadline = 3s}).follows_file);
}

TEST_CASE("up waits longer for a stop once a node has started with a file that needs it") {
  using namespace coppice::command;
  const tools::folder f;
  const std::string slow =
      R"(trap "sleep 0.3; exit 0" TERM; echo ready; while :; do sleep 0.05; done)";
  const std::string path = cluster(f, slow, slow);
  for (const bool follows_file : {true, false}) {
    tools::process p{[&] {
      const coppice::cluster_config config = coppice::read_config(path).value();
      up_config file{current_context(path, {}), config};
      return run_processes(
          processes_of({config.nodes[0]}, {.config_path = path}).value(),
          {.stop_deadline = std::chrono::milliseconds{1}, .follows_file = follows_file}, nullptr,
          &file);
    }};
    REQUIRE(p.printed("alpha | ready"));
    p.signal(SIGTERM);
    CHECK_MESSAGE(p.exit_code() == (follows_file ? 0 : 1), p.output());
  }
}

TEST_CASE("restart, scale and start wait for the stop deadline of the file and of running nodes") {
  using namespace std::chrono_literals;
  const tools::folder f;
  const std::string path = cluster(f, orderly, orderly);
  coppice::cluster_config config = coppice::read_config(path).value();
  coppice::command::up_client client{config, path};
  CHECK(client.restart_deadline() == 120s);
  config.cluster.stop_deadline = 60s;
  CHECK(client.restart_deadline() == 169s);

  std::string text;
  std::getline(std::ifstream{path}, text, '\0');
  f.file("cluster.toml", text.insert(text.find("[tls]"), "stop_deadline_ms = 600000\n"));
  auto p = up({path});
  CHECK(tools::eventually([&client] {
    client.refresh();
    return client.restart_deadline() == 925s;
  }));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
}

TEST_CASE("up prints the link to the dashboard of each node that serves HTTP") {
  const tools::folder f;
  auto p = up({cluster(f, "exit 0", "exit 0", "http = \"127.0.0.1:8102\"\n")});
  CHECK(p.exit_code() == 0);
  CHECK(contains(p.output(), "beta: dashboard at http://127.0.0.1:8102/#token="));
  CHECK(!contains(p.output(), "alpha: dashboard"));
}

TEST_CASE("a killed node is started again, by the same command line") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, orderly);
  auto p = up({file});
  REQUIRE(p.printed("alpha | --config"));
  REQUIRE(p.printed("beta  | --config"));
  const auto killed = tools::coppice({"kill", "--config", file, "beta"});
  CHECK_MESSAGE(killed.code == 0, killed.err);
  REQUIRE(p.printed("beta  | killed by SIGKILL; again in 0."));
  const std::size_t before = p.output().size();
  while (p.output().find("beta  | --config", before) == std::string::npos)
    REQUIRE(p.printed(p.output() + "b"));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
}

TEST_CASE("a node that is stopped stays down, even if it ends badly, or waits for its next start") {
  const tools::folder f;
  const std::string file =
      cluster(f, R"(trap "exit 70" TERM; echo ready; while :; do sleep 0.05; done)", "exit 1");
  auto p = up({file});
  REQUIRE(p.printed("alpha | ready"));
  REQUIRE(p.printed("beta  | exit code 1"));
  for (const char* node : {"alpha", "beta"}) {
    const auto stopped = tools::coppice({"stop", "--config", file, node});
    CHECK_MESSAGE(stopped.code == 0, stopped.err);
  }
  CHECK(p.exit_code() == 1);
  CHECK(contains(p.output(),
                 "alpha | has ended: exit code 70: an actor did not return from its handler, or "
                 "outlived its lease\n"));
  CHECK(contains(p.output(), "beta  | is to stop; it is not started again\n"));
  CHECK(contains(p.output(), "up    | no node is left\n"));
}

TEST_CASE("one cluster is up once") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, orderly);
  auto p = up({file});
  REQUIRE(p.printed("alpha | --config"));
  auto second = up({file});
  CHECK(second.exit_code() == 1);
  CHECK(second.output() == "shop: this cluster is up already on this machine\n");
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
}

TEST_CASE("a node that has outlived its killed `up` is stopped before the next one starts") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, orderly);
  // What a program leaves that its `up` had no right to kill.
  tools::process left{[&] {
    namespace command = coppice::command;
    command::pid_file pids{command::runtime_folder().value(), "shop", file};
    if (!pids.take() || !pids.write({{"alpha", command::identify(::getpid()).value()}})) return 1;
    return ::execlp("sh", "sh", "-c", orderly.c_str(), "ready", nullptr);
  }};
  REQUIRE(left.printed("ready"));
  auto next = up({file, "--node", "alpha"});
  REQUIRE(next.printed(" is left over from an `up` that was killed; stopping it first\n"));
  REQUIRE(next.printed("alpha | --config"));
  CHECK(left.exit_code() == 0);
  next.signal(SIGTERM);
  CHECK(next.exit_code() == 0);
}

TEST_CASE("a node of another machine is left out, unless it is asked for") {
  const tools::folder f;
  // To the file's rules the host is any name: loopback and other machines do not go together.
  const std::string file = cluster(
      f, "echo here", orderly,
      "[[node]]\nname = \"gamma\"\naddress = \"192.0.2.1:71\"\nprogram = \"true\"\n", "0x7f.0.0.1");
  auto p = up({file});
  REQUIRE(p.printed("gamma: 192.0.2.1:71 is not on this machine: left out\n"));
  REQUIRE(p.printed("alpha | here"));
  REQUIRE(p.printed("beta  | --config"));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
  CHECK(!contains(p.output(), "gamma | "));
  auto chosen = up({file, "--node", "gamma"});
  CHECK(chosen.exit_code() == 0);
  CHECK(contains(chosen.output(), "gamma | has ended as it was asked to"));
}

TEST_CASE("a wrong file, an unknown node and a node without a program start nothing") {
  const tools::folder f;
  CHECK(tools::coppice({"up", f.path + "/none.toml"}).code == 2);
  const std::string file = cluster(f, "echo here", "echo here",
                                   "[[node]]\nname = \"gamma\"\naddress = \"127.0.0.1:73\"\n");
  const auto unknown = tools::coppice({"up", file, "--node", "alpah"});
  CHECK(unknown.code == 2);
  CHECK(contains(unknown.err, "alpha"));
  const auto without = tools::coppice({"up", file});
  CHECK(without.code == 2);
  CHECK(contains(without.err, "node 'gamma' has no program"));
}

TEST_CASE("run becomes the program of one node, for a service manager") {
  const tools::folder f;
  const std::string file = cluster(f, R"(echo "$0 $1 $2 $3, process $$"; exit 5)", "exit 6");
  tools::process p{[&file] {
    std::cout << "process " << ::getpid() << std::endl;
    return tools::coppice({"run", "alpha", "--config", file}, {std::cout, std::cerr});
  }};
  CHECK(p.exit_code() == 5);
  const std::string number = p.output().substr(0, p.output().find('\n'));
  CHECK(contains(p.output(), "--config " + file + " --node alpha, " + number + "\n"));
  const auto none = tools::coppice({"run", "gamma", "--config", file});
  CHECK(none.code == 2);
  CHECK(contains(none.err, "gamma"));
}

TEST_CASE("start uses the file as it is now, and refuses a missing program") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, "exit 0");
  auto p = up({file});
  REQUIRE(p.printed("beta  | has ended"));
  const auto start = [&](const char* node) {
    return tools::coppice({"start", "--config", file, node});
  };
  const std::string gamma = "[[node]]\nname = \"gamma\"\naddress = \"127.0.0.1:7103\"\n";
  cluster(f, orderly, "exit 0", gamma + "program = \"./none\"\n");
  const auto missing = start("gamma");
  CHECK(missing.code == 1);
  CHECK(contains(missing.err, "none, is not found or not executable"));

  cluster(f, orderly, "echo edited; " + orderly,
          gamma + "program = \"sh\"\narguments = [\"-c\", '" + orderly + "']\n");
  CHECK(start("beta").code == 0);
  CHECK(p.printed("beta  | edited"));
  CHECK(start("gamma").code == 0);
  CHECK(p.printed("gamma | --config"));
  CHECK(contains(start("alpha").err, "already running, but with an earlier version"));

  cluster(f, orderly, orderly);
  CHECK(tools::coppice({"stop", "--config", file, "gamma"}).code == 0);
  CHECK(p.printed("gamma | has stopped"));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
}

TEST_CASE("start refuses a node that --node left out") {
  const tools::folder f;
  const std::string file = cluster(f, orderly, orderly);
  auto p = up({file, "--node", "alpha,alpha"});
  REQUIRE(p.printed("alpha | --config"));
  const auto refused = tools::coppice({"start", "--config", file, "beta"});
  CHECK(refused.code == 1);
  CHECK(contains(refused.err, "--node"));
  CHECK(tools::coppice({"stop", "--config", file, "beta"}).code == 1);
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
  CHECK(contains(p.output(), "stopping alpha; "));
}

TEST_CASE("a node that crashes while the file is half edited restarts with the previous file") {
  const tools::folder f;
  const std::string script = R"sh(echo "$1 has $(grep -c ^address $1) nodes"; cd ${1%/*}; )sh"
                             "until rm crash 2>/dev/null; do sleep 0.05; done; exit 1";
  const std::string file = cluster(f, orderly, script);
  auto p = up({file});
  REQUIRE(p.printed("cluster.toml has 2 nodes"));
  f.file("cluster.toml", "[cluster");
  f.file("crash", "");
  CHECK(p.printed("beta  | starting with the previous cluster file: " + file + ":1:"));
  CHECK(p.printed("/.cluster.toml.beta has 2 nodes"));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
  CHECK(!std::filesystem::exists(f.path + "/.cluster.toml.beta"));
}

TEST_CASE("a crashed node keeps its command line although the previous file cannot be written") {
  const tools::folder f;
  const std::string script = R"sh(echo "old with ${1##*/}"; cd ${1%/*}; )sh"
                             "until rm crash 2>/dev/null; do sleep 0.05; done; exit 1";
  const std::string file = cluster(f, orderly, script);
  std::filesystem::create_directory(f.path + "/.cluster.toml.beta");  // stops root too
  auto p = up({file});
  REQUIRE(p.printed("old with cluster.toml"));
  cluster(f, orderly, "echo edited; " + orderly);
  std::ofstream{file, std::ios::app} << "app.port = 1\n[app]\nport = 2\n";
  f.file("crash", "");
  CHECK(p.printed("beta  | starting with the previous command line"));
  CHECK(p.printed("old with cluster.toml"));
  p.signal(SIGTERM);
  CHECK(p.exit_code() == 0);
  CHECK_FALSE(contains(p.output(), "| edited"));
}
