// SPDX-License-Identifier: BSD-3-Clause
// A command acts only on the cluster that its file names.
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <atomic>
#include <iterator>
#include <map>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "ports.hpp"
#include "tools.hpp"

using namespace coppice;
using tools::contains;

namespace {

/// Names its cluster, accepts every other request, and records it.
class recording_node {
 public:
  explicit recording_node(const char* name, http::server_options options = {})
      : cluster(name),
        server_(std::move(options), [this](const http::request& r) { return answer(r); }) {
    REQUIRE(server_.start());
  }
  std::string address() const { return server_.address(); }
  http::server_counts counts() const { return server_.counts(); }
  std::string take_paths() {
    const std::lock_guard lock{mutex_};
    return std::exchange(paths_, {});
  }

  std::atomic<const char*> cluster;
  std::atomic<const char*> successor{nullptr};  ///< has the address after the next recorded request

 private:
  http::response answer(const http::request& r) {
    if (!r.authorised && !r.path.starts_with("/health/"))
      return http::refusal(401, "needs a token");
    if (r.path == "/health/identity" || r.path == "/api/members")
      return {.body = R"({"ready":true,"reasons":[],"node":"node-0","incarnation":"0","up_ms":1,)"
                      R"("actors":1,"restarts":0,"dead_letters":0,"members":[],)"
                      R"("protocol":2,"cluster":")" +
                      std::string{cluster} + "\"}"};
    const std::lock_guard lock{mutex_};
    paths_ += r.path + ' ';
    if (successor) cluster = successor.load();
    return {.body = R"({"keys":["a"],"next":"a"})"};
  }

  std::mutex mutex_;
  std::string paths_;
  http::server server_;
};

/// The cluster `blog`, at whose only HTTP address the cluster `shop` answers.
struct two_projects : tools::folder {
  two_projects() { write(entry("node-0", other.address())); }

  std::string entry(const std::string& name, const std::string& http) const {
    return "[[node]]\nname = '" + name + "'\naddress = 'unix:" + path + '/' + name + "'\nhttp = '" +
           http + "'\n";
  }
  void write(const std::string& rest) {
    cluster = file("cluster.toml", "[cluster]\nname = 'blog'\n[tls]\ninsecure = true\n" + rest);
  }
  tools::said run(const std::string& line) const {
    std::istringstream words{line + " --config " + cluster};
    return tools::coppice(std::vector<std::string>(std::istream_iterator<std::string>{words}, {}));
  }
  void check_refused(const std::string& line) const {
    const tools::said got = run(line);
    const std::string output = got.out + got.err;
    INFO(line, ": ", output);
    CHECK(got.code != 0);
    CHECK(contains(output, "is named 'shop', but the cluster file names 'blog'"));
  }

  recording_node other{"shop"};
};

/// The man page is generated from the parser, and has a section for each command.
std::set<std::string> all_commands() {
  constexpr std::string_view heading = ".SS \"coppice ";
  std::set<std::string> names;
  std::istringstream page{tools::coppice({"help", "--man-page"}).out};
  for (std::string line; std::getline(page, line);)
    if (line.starts_with(heading))
      names.insert(line.substr(heading.size(), line.size() - heading.size() - 1));
  return names;
}

}  // namespace

TEST_CASE_FIXTURE(two_projects, "no command sends a request to a node of another cluster") {
  const std::multimap<std::string, std::string> refused{
      {"status", "--strict"},
      {"status", "--json"},
      {"tree", ""},
      {"tree", "--follow"},
      {"tail", "/a"},
      {"kill", "node-0"},
      {"kill", "node-0:/a"},
      {"stop", "node-0"},
      {"start", "node-0"},
      {"health", "node-0"},
      {"health", "node-0 --live"},
      {"groups", ""},
      {"drain", "node-0"},
      {"drain", "node-0 --yes"},
      {"undrain", "node-0"},
      {"restart", "--yes"},
      {"restart", "--check --program /bin/true --allow-down"},
      {"mode", "basic on"},
      {"queue", ""},
      {"queue waiting", "q"},
      {"queue dead", "q"},
      {"queue show", "q 1"},
      {"queue retry", "q --all"},
      {"queue retry", "q --waiting"},
      {"queue drop", "q --all --yes"},
      {"queue pause", "q"},
      {"queue resume", "q"},
      {"topic", ""},
      {"topic unsubscribe", "t s --yes"},
      {"state list", "g"},
      {"state get", "g a"},
      {"state migrate", "g"},
      {"state reindex", "g/i"},
      {"state erase", "g a --yes"},
      {"crashes", ""},
      {"quarantine", ""},
      {"quarantine release", "--all"},
      {"load", "--rate 100 --for 10ms http://" + other.address()}};
  // They act on the processes of this file's `up`, or on its store, and neither exists.
  const std::map<std::string, std::string> without_target{{"scale", "node 1"},
                                                          {"chaos", "--for 1s"},
                                                          {"store backup", path + "/copy.db"},
                                                          {"store restore", path + "/copy.db"},
                                                          {"store move", "--shard 1 --cancel"},
                                                          {"store recover", "--member 1 --yes"}};
  const std::set<std::string> calls_no_node{
      "up",          "run",       "help",         "state",          "store",
      "store serve", "config",    "config check", "config explain", "config reference",
      "cert",        "cert init", "cert issue",   "cert store",     "cert revoke"};
  const std::set<std::string> commands = all_commands();
  REQUIRE(commands.contains("state erase"));
  for (const std::string& name : commands)
    CHECK_MESSAGE(
        (refused.contains(name) || without_target.contains(name) || calls_no_node.contains(name)),
        "add this command to a list above: ", name);

  for (const auto& [name, arguments] : refused) check_refused(name + ' ' + arguments);
  for (const auto& [name, arguments] : without_target) CHECK(run(name + ' ' + arguments).code != 0);
  CHECK(other.take_paths() == "");
}

TEST_CASE_FIXTURE(two_projects, "another cluster's node is not taken for an absent optional one") {
  write(entry("node-{n}", other.address()) + "count = { min = 0, max = 1 }\n" +
        entry("desk", test_ports::free_address()));
  for (const char* line : {"status", "state erase g a --yes", "restart --yes"}) check_refused(line);
}

TEST_CASE_FIXTURE(two_projects, "a request uses the connection on which the cluster was named") {
  other.cluster = "blog";
  CHECK(run("stop node-0").code == 0);
  CHECK(other.take_paths() == "/api/stop ");
  CHECK(other.counts().connections == 1);
  CHECK(other.counts().requests == 2);
}

TEST_CASE_FIXTURE(two_projects, "a long command ends when another cluster takes over the address") {
  other.cluster = "blog";
  other.successor = "shop";
  check_refused("state list g");
  CHECK(other.take_paths() == "/api/state/list ");
}

TEST_CASE_FIXTURE(two_projects, "one foreign address does not keep a command from its own nodes") {
  recording_node own{"blog"};
  write(entry("node-1", other.address()) + entry("node-0", own.address()));
  CHECK(run("state erase g a --yes").code == 0);
  CHECK(contains(own.take_paths(), "/api/state/erase"));
  CHECK(run("load --rate 100 --for 10ms http://" + own.address()).code == 0);
  for (const char* line : {"status", "restart --yes", "state migrate g"}) check_refused(line);
  CHECK(other.take_paths() == "");
}

TEST_CASE_FIXTURE(two_projects, "--allow sends load to a host on which another cluster answers") {
  CHECK(run("load --allow localhost --rate 100 --for 10ms http://" + other.address()).code == 0);
  CHECK(other.take_paths() == "/ ");
}

TEST_CASE_FIXTURE(two_projects, "a server that names no cluster gets no request") {
  other.cluster = "\"";  // makes its JSON malformed
  CHECK(contains(run("stop node-0").err, "is not from a Coppice node"));
  CHECK(other.take_paths() == "");
}

TEST_CASE_FIXTURE(two_projects, "a node names its cluster while it starts, and without its token") {
  write(entry("node-0", test_ports::free_address()));
  cluster_config shop = read_config(cluster).value();
  shop.cluster.name = "shop";
  shop.nodes[0].http_token = {secret::source::file, file("token", "s3cret")};
  node_options options;
  options.config = std::make_shared<const cluster_config>(shop);
  options.node = "node-0";
  options.workers = 2;
  options.log.level = log_level::off;
  std::string refusal;
  node starting{options, [&](children&) { refusal = run("stop node-0").err; }};
  REQUIRE(starting.start());
  CHECK(contains(refusal, "is named 'shop'"));
}

TEST_CASE_FIXTURE(two_projects, "stop finds the `up` of its file after the cluster was renamed") {
  const std::string runtime = command::runtime_folder().value();
  command::pid_file of_other_file{runtime, "shop", file("other.toml", "")};
  REQUIRE(of_other_file.take());
  REQUIRE(of_other_file.write({{"node-0", *command::identify(::getpid())}}));
  check_refused("stop node-0");

  command::pid_file own{runtime, "old-name", cluster};
  REQUIRE(own.take());
  REQUIRE(own.write({{"node-0", *command::identify(::getpid())}}));
  CHECK(run("stop node-0").out == "node-0: is stopping\n");
  CHECK(own.take_wishes().size() == 1);
  CHECK(of_other_file.take_wishes().empty());
}

TEST_CASE_FIXTURE(two_projects,
                  "a backup or restore does not use another cluster's store members") {
  if (!store_engine("etcd://127.0.0.1:1")) return;  // built without etcd
  const auto list_members = [](const http::request&) {
    return http::response{.body = R"([{"id":1,"name":"shop/1","peerURLs":["http://127.0.0.1:1"]}])",
                          .headers = {{"X-Etcd-Cluster-ID", "1"}}};
  };
  http::server member{{.for_anyone = true}, list_members};
  REQUIRE(member.start());
  const int peer_port = std::stoi(member.address().substr(member.address().find(':') + 1));
  const std::string port = ':' + std::to_string(peer_port - 1);
  write(entry("node-0", other.address()) + "[store]\nreplicas = 3\nmembers = ['127.0.0.1" + port +
        "', '127.0.0.2" + port + "', '127.0.0.3" + port + "']");
  const auto members = command::run_stopped_members(read_config(cluster).value(), cluster);
  REQUIRE_FALSE(members);
  CHECK(contains(members.error().message(), "is named 'shop'"));
}
