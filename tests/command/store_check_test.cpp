// SPDX-License-Identifier: BSD-3-Clause
// What `coppice restart` checks about the store before it touches a node.
#include <coppice/runtime/command/deploy/restart_plan.hpp>
#include <coppice/runtime/command/store/store_check.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <doctest/doctest.h>

#include <filesystem>

#include "tools.hpp"

using namespace std::chrono_literals;
using coppice::command::node_row;
using tools::contains;

namespace {

/// One node that serves from the default store file.
struct running_node {
  running_node() {
    config.cluster.name = "shop";
    config.nodes.push_back({.name = "alpha", .address = "unix:" + here.path + "/alpha"});
    row.store_identity =
        coppice::store::fingerprint(coppice::store::sqlite_file::open(db, 0ms).value()->id());
  }
  /// Empty if the restart may begin.
  std::string objection() const {
    const auto checked = coppice::command::check_store(config, here.path + "/cluster.toml", {row});
    return checked ? "" : checked.error().message();
  }
  /// A server of this test that is not running.
  std::string absent_server() const { return "postgresql:///shop?host=" + here.path; }

  const tools::folder here;
  const std::string db = here.path + "/shop.db";
  coppice::cluster_config config;
  node_row row{.name = "alpha", .store_location = db, .store_state = "available"};
};

}  // namespace

TEST_CASE_FIXTURE(running_node, "a restart compares the store's identity, not its path") {
  CHECK(objection().empty());
  config.store.file = here.path + "/link.db";
  CHECK(contains(objection(), "two stores"));
  std::filesystem::create_symlink(db, config.store.file);
  CHECK(objection().empty());
}

TEST_CASE_FIXTURE(running_node, "a new URL is refused if its store cannot be compared") {
  config.store.url = absent_server();
  CHECK(contains(objection(), "cannot be compared"));
  CHECK(contains(objection(), "coppice store restore"));
}

TEST_CASE_FIXTURE(running_node, "a restart is refused while no node reaches the store") {
  config.store.url = row.store_location = absent_server();
  CHECK(objection().empty());
  row.store_state = "unreachable";
  CHECK(contains(objection(), "no node reaches the store"));
}

TEST_CASE_FIXTURE(running_node, "a single node's --data names its store") {
  std::vector<std::string>& arguments = config.nodes[0].arguments;
  arguments = {"--data", here.path + "/other.db"};
  CHECK(contains(objection(), "two stores"));
  row.store_location = arguments[1];
  CHECK(objection().empty());
  arguments = {"--data=other.db"};
  CHECK(objection().empty());
  config.nodes[0].directory = here.path + "/elsewhere";
  CHECK(contains(objection(), "two stores"));
}

TEST_CASE_FIXTURE(running_node, "a full server prevents a restart, and a full file does not") {
  row.store_state = "full";
  CHECK(coppice::command::check_store_has_space(config, {row}));
  config.store.url = absent_server();
  CHECK_FALSE(coppice::command::check_store_has_space(config, {row}));
}

TEST_CASE_FIXTURE(running_node,
                  "a restart may correct a shard's URL, but not their number or order") {
  const std::string home = absent_server(), one = home + "/1", two = home + "/2";
  config.store.url = row.store_location = home;
  const auto objection_to = [this](const std::vector<std::string>& shards) {
    config.store.shards = shards;
    return objection();
  };
  CHECK(objection_to({home}).empty());
  CHECK(contains(objection_to({home, one}), "from 1 to 2"));

  row.shards = {{home, "available"}, {one, "available"}, {two, "unreachable"}};
  CHECK(objection_to({home, one, two}).empty());
  CHECK(objection_to({home, one, home + "/moved"}).empty());
  CHECK(contains(objection_to({}), "from 3 to 1"));
  CHECK(contains(objection_to({home, one}), "from 3 to 2"));
  CHECK(contains(objection_to({home, two, one}),
                 "as shard 1, but the running nodes use it as shard 2"));

  CHECK(coppice::command::check_store_has_space(config, {row}));
  row.shards[1].state = "full";
  CHECK_FALSE(coppice::command::check_store_has_space(config, {row}));
}

TEST_CASE_FIXTURE(running_node, "a node that crashes does not get changed shards from `up`") {
  config.store.shards = {"etcd://a:1", "etcd://b:1"};
  coppice::cluster_config edited = config;
  CHECK(coppice::command::check_unattended(config, edited));
  edited.store.shards[1] = "etcd://c:1";
  CHECK_FALSE(coppice::command::check_unattended(config, edited));
}

TEST_CASE("the status has a line for each shard, and names the nodes where they disagree") {
  const auto node = [](const char* name, const char* state) {
    return node_row{.name = name, .shards = {{"etcd://a:1", "available"}, {"etcd://b:1", state}}};
  };
  CHECK(coppice::command::status_table(
            {node("alpha", "full"), node("beta", "unreachable"), node("gamma", "full")})
            .ends_with("store shard 0 (home) at etcd://a:1: available\n"
                       "store shard 1 at etcd://b:1: full for alpha, gamma\n"
                       "store shard 1 at etcd://b:1: unreachable for beta\n"));
}
