// SPDX-License-Identifier: BSD-3-Clause
// The programs of docs/concepts/distributed.md, while nodes are lost and cut off.
#include "three_trees.hpp"

#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/cluster_of.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/options.hpp>

#include <map>

using namespace simulated_trees;

namespace {

// ---- starting an actor on another node ----

struct frame {
  std::string node;
};
struct render {
  static constexpr std::string_view name = "studio.render";
  using reply = frame;
};
struct start_renderer {
  static constexpr std::string_view name = "studio.start_renderer";
  ref<> owner;
  using reply = ref<render>;
};
class renderer : public actor<render, ended> {
 public:
  explicit renderer(const start_renderer& order) { watch(order.owner); }
  frame on(const render&) const { return {cluster_of(*this).self()}; }
  void on(const ended&) { stop(); }  // the owner has ended, or its node is lost
};

struct hire {
  std::string node;
  using reply = ref<render>;
};
class director : public actor<hire> {
 public:
  task<result<ref<render>>> on(const hire& h) {
    const auto there = cluster_of(*this).at<start_renderer>(h.node + ":/app/renderers");
    if (!there) co_return there.error();
    auto starting = ask(*there, start_renderer{self()}, 5s);
    const result<ref<render>> started = co_await starting;
    co_return started;
  }
};

struct studio_refs {
  ref<hire> director;
  dynamic_ref<start_renderer> renderers;
};

// ---- a copy of a table on each node ----

struct prices {
  std::map<std::string, int> cents;
};
struct set_price {
  static constexpr std::string_view name = "shop.set_price";
  std::string item;
  int cents = 0;
  using reply = done;
};
struct get_prices {
  static constexpr std::string_view name = "shop.get_prices";
  using reply = prices;
};
struct prices_changed {
  static constexpr std::string_view name = "shop.prices_changed";
  int table = 0;
  static constexpr auto key = &prices_changed::table;
};

class price_table : public durable<prices, set_price, get_prices> {
 public:
  explicit price_table(ref<prices_changed> copies) : copies_(std::move(copies)) {}
  done on(const set_price& p) {
    change().cents[p.item] = p.cents;
    send(copies_, prices_changed{});  // after the commit
    return {};
  }
  prices on(const get_prices&) const { return state(); }

 private:
  const ref<prices_changed> copies_;
};

class price_copy : public actor<interleaved<get_prices>, prices_changed, missed_events> {
 public:
  price_copy(ref<get_prices> table, const channel_ref<prices_changed>& changes)
      : table_(std::move(table)) {
    join(*this, changes, 0);
  }
  void started() { send(self(), prices_changed{}); }
  prices on(const get_prices&) const { return known_; }
  void on(const missed_events&) { send(self(), prices_changed{}); }
  task<> on(const prices_changed&) {
    auto loading = ask(table_, get_prices{}, 10s);
    const auto loaded = co_await loading;
    if (loaded) known_ = *loaded;
    else send_after("retry", 1s, prices_changed{});
  }

 private:
  const ref<get_prices> table_;
  prices known_;
};

struct shop_refs {
  ref<set_price> table;
  ref<get_prices> copy;
};

template <class Refs>
void isolate(three_trees<Refs>& c, std::size_t node) {
  for (std::size_t other = 0; other < 3; ++other)
    if (other != node) c.run.cut(node, other), c.run.cut(other, node);
}

}  // namespace

TEST_CASE("an actor that was started on another node ends with its owner, or the owner's node") {
  three_trees<studio_refs> c{{}, false, [](children& top, studio_refs& own, std::size_t) {
                               own.renderers = top.dynamic<renderer, start_renderer>(
                                   {.own = {.id = "renderers"}, .child = {.restart = temporary}});
                               own.director = top.add<director>("director");
                             }};
  c.start();
  const auto running = [&c] {
    return c.ask(1, c.at[1].renderers, count_children{}).value().active;
  };
  CHECK(c.ask(0, c.ask(0, c.at[0].director, hire{"beta"}).value(), render{}).value().node ==
        "beta");
  CHECK(running() == 1);
  SUBCASE("the owner is killed") {
    c.run.run_on(0, [&c](testing::simulated_node& n) {
      outside{n.system()}.exit(c.at[0].director, exit_reason::kill());
    });
  }
  SUBCASE("its node is cut off") { isolate(c, 0); }
  c.run.advance(20s);
  CHECK(running() == 0);
}

TEST_CASE("each node's copy of a table answers during a partition, and catches up afterwards") {
  three_trees<shop_refs> c{{}, true, [](children& top, shop_refs& own, std::size_t) {
                             const auto changes = top.channel<prices_changed>("changes");
                             const auto table = top.singleton<price_table>("prices", changes);
                             own = {table, top.add<price_copy>("copy", table, changes)};
                           }};
  c.start();
  const auto price_on = [&c](std::size_t n) {
    return c.ask(n, c.at.at(n).copy, get_prices{}).value().cents.at("nails");
  };
  c.ask(0, c.at[0].table, set_price{"nails", 1}).value();
  c.run.advance(1s);
  isolate(c, 2);
  c.store.outage("gamma", true);
  c.run.advance(20s);
  c.ask(0, c.at[0].table, set_price{"nails", 2}).value();
  c.run.advance(1s);
  CHECK(price_on(1) == 2);
  CHECK(price_on(2) == 1);
  c.run.mend();
  c.store.outage("gamma", false);
  c.run.advance(20s);
  CHECK(price_on(2) == 2);
}

TEST_CASE("a simulated node names a role that no node has") {
  std::string log;
  three_trees<shop_refs> c{
      {.on_log = [&log](testing::simulated_node&, const std::string& line) { log += line; },
       .roles = {{"beta", {"backend"}}}},
      true,
      [](children& top, shop_refs&, std::size_t) {
        top.singleton<price_table>({.id = "right", .role = "backend"}, ref<prices_changed>{});
        top.singleton<price_table>({.id = "wrong", .role = "backnd"}, ref<prices_changed>{});
      }};
  c.start();
  CHECK(log.find("has the role 'backnd'") != std::string::npos);
  CHECK(log.find("has the role 'backend'") == std::string::npos);
}
