// SPDX-License-Identifier: BSD-3-Clause
// `cluster_of` and `actor_key`.
#include "three_trees.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/cluster/cluster_of.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/actor_key.hpp>
#include <coppice/supervision/key.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <tuple>
#include <vector>

using namespace simulated_trees;

namespace {

struct text {
  std::string value;
};
struct get_key {
  static constexpr std::string_view name = "accessors.get_key";
  std::string room;
  static constexpr auto key = &get_key::room;
  using reply = text;
};
struct get_compound_key {
  static constexpr std::string_view name = "accessors.get_compound_key";
  std::string tenant;
  int id = 0;
  static constexpr auto key = std::tuple{&get_compound_key::tenant, &get_compound_key::id};
  using reply = text;
};
struct get_node {
  static constexpr std::string_view name = "accessors.get_node";
  using reply = text;
};

class room : public coppice::actor<get_key, get_compound_key> {
 public:
  text on(const get_key&) const { return {name_}; }
  text on(const get_compound_key&) const { return {name_}; }

 private:
  const std::string name_ = coppice::actor_key(*this);
};
struct stored_room : durable<text, get_key, get_compound_key> {
  text on(const get_key&) const { return {name}; }
  text on(const get_compound_key&) const { return {name}; }
  const std::string name = actor_key(*this);
};

template <class F>
text value_or_error(F read) {
  try {
    return {read()};
  } catch (const bad_result& e) {
    return {e.error().message()};
  }
}
struct inquirer : actor<get_key, get_node> {
  text on(const get_key&) const {
    return value_or_error([this] { return actor_key(*this); });
  }
  text on(const get_node&) const {
    return value_or_error([this] { return coppice::cluster_of(*this).self(); });
  }
};
struct inquirer_parent : actor<get_key> {
  task<result<text>> on(const get_key& x) {
    auto asked = ask(spawn_child<inquirer>(*this, {}).value(), x, 1s);
    auto reply = co_await asked;
    co_return reply;
  }
};

}  // namespace

TEST_CASE("a keyed actor's constructor gets its whole key") {
  using refs = std::vector<ref<get_key, get_compound_key>>;
  three_trees<refs> c{{}, true, [](children& top, refs& into, std::size_t) {
                        into = {top.keyed<room>("plain"), top.keyed<stored_room>("durable")};
                      }};
  c.start();
  std::string all_bytes;
  for (int byte = 0; byte < 256; ++byte) all_bytes += static_cast<char>(byte);
  const std::string x61(61, 'x');
  const std::vector<std::string> keys{
      "hall",      "main hall/2", "%41",        "100%",       std::string("a\0b", 3),
      x61 + "abc", x61 + "...",   x61 + "abcd", x61 + "abce", x61 + "ab/",
      "...",       all_bytes};
  for (const auto& group : c.at[0]) {
    for (const std::string& key : keys) CHECK(c.ask(0, group, get_key{key}).value().value == key);
    CHECK(split_key(c.ask(0, group, get_compound_key{x61 + "a:b%", 17}).value().value) ==
          std::vector<std::string>{x61 + "a:b%", "17"});
  }
}

TEST_CASE("actor_key fails in every actor that has no key of its own") {
  using refs = std::vector<ref<get_key>>;
  three_trees<refs> c{{}, true, [](children& top, refs& into, std::size_t) {
                        into = {top.add<inquirer>("plain"), top.singleton<inquirer>("singleton"),
                                top.replicas<inquirer>({.id = "replicas"}),
                                top.keyed<inquirer_parent>("parents")};
                      }};
  c.start();
  for (const ref<get_key>& each : c.at[0])
    CHECK(c.ask(0, each, get_key{"a"}).value().value.starts_with("invalid: actor_key is only"));
}

TEST_CASE("builders and actors find their own node's cluster, but isolated actors do not") {
  struct refs {
    std::string node;
    ref<get_node> plain, isolated;
  };
  three_trees<refs> c{{}, false, [](children& top, refs& into, std::size_t) {
                        into.node = coppice::cluster_of(top).self();
                        into.plain = top.add<inquirer>("plain");
                        into.isolated = top.isolated<inquirer>({.id = "isolated"});
                      }};
  c.start();
  c.run.end(1, testing::crash::killed);
  c.start();
  for (std::size_t n = 0; n < 3; ++n) {
    CHECK(c.at[n].node == c.run[n].name());
    CHECK(c.ask(n, c.at[n].plain, get_node{}).value().value == c.run[n].name());
  }
  CHECK(c.ask(0, c.at[0].isolated, get_node{})
            .value()
            .value.starts_with("invalid: cluster_of: an isolated actor"));
}

TEST_CASE("cluster_of returns the cluster of a real node" * doctest::test_suite("real_time")) {
  const cluster* of_builder = nullptr;
  ref<get_node> plain;
  node alone{{.name = "alone", .workers = 1}, [&](children& top) {
               of_builder = &cluster_of(top);
               plain = top.add<inquirer>("plain");
             }};
  REQUIRE(alone.start());
  CHECK(of_builder == &alone.cluster());
  CHECK(outside{alone.system()}.ask(plain, get_node{}, 1min).value().value == "alone");
}

TEST_CASE("cluster_of fails in an actor system without a node") {
  testing::executor run;
  const auto alone = run.system().spawn<inquirer>({.id = "alone"});
  CHECK(run.ask(alone, get_node{})
            .value()
            .value.starts_with("invalid: cluster_of: this actor system has no node"));
}
