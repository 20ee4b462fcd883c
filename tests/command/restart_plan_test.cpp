// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/restart_plan.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

using namespace coppice;
using namespace coppice::command;

namespace {

/// Each letter is a node.
cluster_config file_of(const std::string& letters) {
  cluster_config file;
  file.cluster.name = "shop";
  for (const char c : letters)
    file.nodes.push_back({.name = {c}, .address = "127.0.0.1:" + std::to_string(7000 + c)});
  return file;
}

/// The nodes `running` run under a local `up`, and the file now lists `wanted`.
struct edit {
  edit(const std::string& running, const std::string& wanted) : file(file_of(wanted)) {
    for (const char c : running) survey.kept.insert(std::string{c});
    for (const node_config& node : file.nodes) {
      node_row row{.name = node.name};
      if (!survey.kept.contains(node.name)) row.trouble = "connection refused";
      else
        for (const std::string& peer : survey.kept) row.opinions.emplace_back(peer, "up");
      survey.rows.push_back(row);
      survey.settings.push_back({"shop", running.size(), node.address, false});
    }
  }
  /// `-` stops a node, `~` restarts it, `+` starts it and `.` leaves it down.
  std::string plan(const std::vector<std::string>& names = {}, bool yes = false) const {
    const auto tasks = plan_restart(file, survey, names, yes);
    if (!tasks) return sentence(tasks.error());
    std::string text;
    for (const rolling_task& task : *tasks)
      text += "-~+."[static_cast<int>(task.action)] + task.node;
    return text;
  }
  cluster_config file;
  cluster_survey survey;
};

bool mentions(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("a restart stops removed nodes first and starts added nodes last") {
  CHECK(edit("abc", "abc").plan() == "~a~b~c");
  CHECK(edit("abc", "dabc").plan() == "~a~b~c+d");
  CHECK(edit("abc", "ac").plan() == "-b~a~c");
  CHECK(edit("abc", "adc").plan() == "-b~a~c+d");
}

TEST_CASE("nodes that are not ready are restarted first") {
  edit e{"abc", "abc"};
  e.survey.rows[0].ready = true;
  CHECK(e.plan() == "~b~c~a");
}

TEST_CASE("a restart of named nodes touches no others") {
  CHECK(edit("abc", "abcd").plan({"c", "a", "c"}) == "~c~a.d");
  CHECK(edit("abc", "abcd").plan({"d", "a", "b", "c"}) == "~a~b~c+d");
  CHECK(mentions(edit("abc", "abcd").plan({"a", "d"}), "`coppice restart a b c d`"));
  CHECK(mentions(edit("abc", "ab").plan({"a"}), "`coppice stop c`"));
}

TEST_CASE("an added node can start once all running nodes know it") {
  edit e{"ab", "abc"};
  e.survey.unstarted = {"c"};
  e.survey.rows[0].opinions.emplace_back("c", "unreachable");
  CHECK(mentions(sentence(check_can_join(e.file, e.survey, "c").error()), "`coppice restart b c`"));
  CHECK(e.plan({"b", "c"}) == "~b+c");
  e.survey.rows[1].opinions.emplace_back("c", "unreachable");
  CHECK(check_can_join(e.file, e.survey, "c"));
  CHECK(e.plan({"c"}) == "+c");
}

TEST_CASE("a removed node under a service manager must be stopped there first") {
  edit e{"abc", "ab"};
  e.survey.kept.clear();
  CHECK(mentions(e.plan(), "systemctl disable --now coppice@c"));
  for (node_row& row : e.survey.rows) row.opinions[2].second = "left";
  CHECK(e.plan() == "~a~b");
}

TEST_CASE("changes that need a full stop are refused even with --yes") {
  CHECK(mentions(edit("a", "ab").plan({}, true), "from 1 to 2"));
  CHECK(mentions(edit("ab", "a").plan({}, true), "from 2 to 1"));
  edit renamed{"ab", "ab"}, plain{"ab", "ab"}, replaced{"ab", "cd"};
  renamed.file.cluster.name = "mall";
  CHECK(mentions(renamed.plan({}, true), "is named 'shop'"));
  plain.file.tls.insecure = true;
  CHECK(mentions(plain.plan({}, true), "`insecure`"));
  replaced.survey.unstarted = {"c", "d"};
  CHECK(mentions(replaced.plan({}, true), "replaces every node"));
}

TEST_CASE("a restart that leaves no node serving needs --yes") {
  CHECK(mentions(edit("a", "a").plan(), "--yes"));
  CHECK(edit("a", "a").plan({}, true) == "~a");
  CHECK(mentions(edit("ab", "ac").plan(), "--yes"));
  CHECK(edit("ab", "ac").plan({}, true) == "-b~a+c");
}

TEST_CASE("only one node can move to another address per restart") {
  edit e{"abc", "abc"};
  e.file.nodes[0].address = "127.0.0.1:9000";
  e.file.nodes[1].address = "localhost:7098";
  CHECK(e.plan() == "~a~b~c");
  e.file.nodes[2].address = "127.0.0.2:7099";
  CHECK(mentions(e.plan(), "both a and c"));
}

TEST_CASE("a crash applies no change that could split the cluster or its data") {
  CHECK(check_unattended(file_of("ab"), file_of("abc")));
  CHECK(!check_unattended(file_of("abc"), file_of("ab")));
  cluster_config moved = file_of("ab");
  moved.nodes[0].address = "127.0.0.1:9000";
  CHECK(check_unattended(file_of("ab"), moved));
  moved.nodes[1].address = "127.0.0.1:9001";
  CHECK(!check_unattended(file_of("ab"), moved));
  moved = file_of("ab");
  moved.nodes[0].arguments = {"--typo"};
  CHECK(!check_unattended(file_of("ab"), moved));
  moved = file_of("ab");
  moved.app["untried"].values = {true};
  CHECK(!check_unattended(file_of("ab"), moved));
  std::swap(moved.app, moved.nodes[1].app);
  CHECK(!check_unattended(file_of("ab"), moved));
  moved = file_of("ab");
  moved.store.file = "other.db";
  CHECK(!check_unattended(file_of("ab"), moved));
  moved = file_of("ab");
  moved.nodes[0].roles.emplace_back("data");
  CHECK(check_unattended(file_of("ab"), moved));
  CHECK(!check_unattended(moved, file_of("ab")));
}

TEST_CASE(
    "absent nodes of a range are neither restarted nor started, and do not count as running") {
  edit e{"abc", "abcd"};
  e.survey.rows[3].absent = true;
  CHECK(e.plan() == "~a~b~c");
  edit alone{"a", "ab"};
  alone.survey.rows[1].absent = true;
  alone.survey.settings[0].nodes = 2;
  CHECK(mentions(alone.plan(), "confirm with --yes"));
}

TEST_CASE("a node without a launcher is skipped, and does not count as a server") {
  edit e{"abc", "abcd"};
  e.survey.rows[2].has_no_launcher = e.survey.rows[3].absent = true;
  CHECK(e.plan() == "~a~b");
  CHECK(e.plan({"c", "b"}) == "~b");
  CHECK(mentions(e.plan({"c", "d"}), "nothing to restart"));
  CHECK(mentions(skipped_nodes_text(e.survey, {}), "d: not running, skipped\nc: skipped"));
  CHECK(skipped_nodes_text(e.survey, {"a"}).empty());
  e.survey.rows[3].absent = false;
  CHECK(mentions(e.plan(), "stop c first"));
  e.survey.rows[1].has_no_launcher = true;
  CHECK(mentions(e.plan(), "confirm with --yes"));
}
