// SPDX-License-Identifier: BSD-3-Clause
// `cluster::group`, called on a node whose tree is empty.
#include "three_trees.hpp"

#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <algorithm>
#include <vector>

using namespace simulated_trees;

namespace {

struct total {
  int count = 0;
};
struct increment {
  static constexpr std::string_view name = "client.increment";
  std::string counter;
  static constexpr auto key = &increment::counter;
  using reply = total;
};
struct slow_increment {
  static constexpr std::string_view name = "client.slow_increment";
  std::string counter;
  static constexpr auto key = &slow_increment::counter;
};
struct keyless {
  static constexpr std::string_view name = "client.keyless";
  using reply = done;
};

class stored_counter : public durable<total, increment, slow_increment> {
 public:
  task<> on(const slow_increment&) {
    auto working = pause(5ms);
    co_await working;
    ++change().count;
  }
  total on(const increment&) { return {++change().count}; }
};
class plain_counter : public actor<increment> {
 public:
  total on(const increment&) { return {++count_}; }

 private:
  int count_ = 0;
};

struct no_refs {};
constexpr std::size_t client = 2;

struct counters : three_trees<no_refs> {
  explicit counters(std::uint64_t seed = 1) : three_trees{{.seed = seed}, true, &build} { start(); }

  static void build(children& top, no_refs&, std::size_t node) {
    if (node == client) return;
    top.keyed<stored_counter>("counters");
    top.singleton<stored_counter>("stored_single");
    top.keyed<plain_counter>("keyed");
    top.singleton<plain_counter>("single");
    top.replicas<plain_counter>(group_options{.id = "replicas"});
  }
  result<total> add(const std::string& id, const std::string& key, std::size_t from = client) {
    return ask(from, run[from].cluster().group<increment>("/app/" + id), increment{key});
  }
  /// The client hears this from a node that no longer corrects it.
  void announce(const std::string& id, detail::group_kind kind) {
    for (const std::size_t node : {0U, 1U})
      if (run[node].running()) run.end(node, testing::crash::killed);
    run.advance(10s);
    const hosted_group announced{.path = "/app/" + id, .copies = 1, .kind = kind};
    REQUIRE(ask(client, registry<hosting>(client), hosting{"alpha", {announced}}));
  }
};

template <class T>
bool is_refused_with(const result<T>& x, std::string_view text) {
  return !x && x.error().not_executed() && x.error().message().find(text) != std::string::npos;
}

}  // namespace

TEST_CASE("a client without the class reaches the same actors as the group's nodes") {
  counters c;
  for (int i = 0; i < 6; ++i) {
    const std::string key = std::to_string(i);
    for (const char* id : {"counters", "keyed"}) {
      CHECK(c.add(id, key).value().count == 1);
      CHECK(c.add(id, key, 0).value().count == 2);
    }
    for (const char* id : {"stored_single", "single"}) {
      CHECK(c.add(id, key).value().count == 2 * i + 1);
      CHECK(c.add(id, key, 0).value().count == 2 * i + 2);
    }
  }
}

TEST_CASE("a client's messages wait until it knows the group's nodes, also after its restart") {
  counters c;
  for (int life = 1; life <= 4; ++life) {
    c.run.end(client, testing::crash::killed);
    c.run.start(client);
    for (const char* id : {"/app/keyed", "/app/counters"})
      for (int i = 0; i < 6; ++i)
        c.send(client, c.run[client].cluster().group<increment>(id), increment{std::to_string(i)});
    for (const char* id : {"keyed", "counters"})
      for (int i = 0; i < 6; ++i) CHECK(c.add(id, std::to_string(i)).value().count == 2 * life);
  }
}

TEST_CASE("a client keeps a burst that precedes its first lookup") {
  counters c;
  const auto all = c.run[client].cluster().group<increment>("/app/keyed");
  c.run.run_on(client, [&all](testing::simulated_node& n) {
    for (int i = 0; i < 25'000; ++i) n.run().send(all, increment{"a"});
  });
  c.run.advance(5s);
  CHECK(c.add("keyed", "a").value().count == 25'001);
  CHECK(detail::core_of(c.run[client].system()).reserve->used() == 0);
}

TEST_CASE("a client's node passes on its sends before it stops") {
  counters c;
  REQUIRE(c.add("counters", "a"));
  const auto all = c.run[client].cluster().group<slow_increment>("/app/counters");
  c.run.run_on(client, [&all](testing::simulated_node& n) {
    for (int i = 0; i < 3'000; ++i) n.run().send(all, slow_increment{"a"});
  });

  c.run.shut_down(client);
  c.run.advance(40s);

  CHECK_FALSE(c.run[client].running());
  CHECK(c.add("counters", "a", 0).value().count == 3'002);
}

TEST_CASE("a client's durable requests take effect once if their replies are lost with a node") {
  for (const std::size_t lost : {0U, 1U}) {
    counters c;
    cluster& nodes = c.run[client].cluster();
    const auto all = nodes.group<increment>("/app/counters");
    CHECK(detail_ref::get(all) == detail_ref::get(nodes.group<keyless>("/app/counters")));
    for (int i = 0; i < 8; ++i) REQUIRE(c.add("counters", std::to_string(i)));
    c.run.cut(lost, client);
    std::vector<testing::executor::question<increment>> asked;
    asked.reserve(24);
    for (int i = 0; i < 24; ++i)
      asked.push_back(c.begin(client, all, increment{std::to_string(i % 8)}));
    c.run.advance(100ms);
    CHECK_FALSE(std::ranges::all_of(asked, [](const auto& x) { return x.answered(); }));
    c.run.end(lost, testing::crash::powered_off);
    c.run.advance(9s);
    for (std::size_t i = 0; i < asked.size(); ++i)
      CHECK(asked[i].take().value().count == static_cast<int>(2 + i / 8));
  }
}

TEST_CASE("a client of replicas follows a drain and a failure, and needs no store") {
  counters c;
  detail::durable_registry::of(detail::core_of(c.run[client].system())).open_store = {};
  CHECK(is_refused_with(c.add("counters", "a"), "needs the cluster's store"));
  c.drain(0);
  for (int i = 1; i <= 5; ++i) CHECK(c.add("replicas", "a").value().count == i);
  c.drain(0, false);
  c.run.end(1, testing::crash::killed);
  c.run.advance(1s);
  CHECK(c.add("replicas", "a").value().count == 1);
  c.drain(client);
  c.run.shut_down(client);
  CHECK(c.run.advance_until([&] { return !c.run[client].running(); }, 2s));
}

TEST_CASE("a client explains why it cannot call a group") {
  counters c;
  cluster& nodes = c.run[client].cluster();
  CHECK_THROWS_WITH(nodes.group<increment>("alpha:/app/keyed"),
                    doctest::Contains("without a node"));
  CHECK(is_refused_with(c.add("misspelt", "a"), "no connected node runs a group"));
  CHECK(is_refused_with(c.ask(client, nodes.group<keyless>("/app/keyed"), keyless{}), "is keyed"));
  c.announce("queue", detail::group_kind::other);
  CHECK(is_refused_with(c.add("queue", "a"), "to this node's tree instead"));
  c.announce("keyed", detail::group_kind::durable_keyed);
  CHECK(is_refused_with(c.add("keyed", "a"), "restart this program"));
}

TEST_CASE("on a node without peers, cluster::group leads to the local group") {
  std::optional<supervised_tree> tree;
  const auto build = [](children& top) { top.keyed<plain_counter>("keyed"); };
  testing::simulation run{
      {.nodes = {"alpha"},
       .on_start = [&](auto& n) { n.plant(tree.emplace(n.system(), "app", build).root()); },
       .on_end = [&](auto&) { tree.reset(); }}};
  run.start();
  CHECK(run[0].run().ask(run[0].cluster().group<increment>("/app/keyed"), increment{"a"}));
}
