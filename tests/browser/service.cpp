// SPDX-License-Identifier: BSD-3-Clause
// A shop with something for every view of the dashboard. dashboard_test.py drives it over HTTP:
//
//     /price                   asks a pool, which runs on the nodes with the role `data`
//     /add?cart=C&item=I       adds an item to a durable cart, which publishes it to a topic
//     /order?cart=C&item=I     does the same through a queue
//     /lock?cart=C, /unlock    a locked cart refuses items, so its orders become dead letters
//     /gift?from=F&cart=C&item=I  the cart F delivers the item to C, and sets a reminder
//     /crash?cause=TEXT        crashes the worker, or its process if the text is SIGSEGV
//     /sessions?count=N&label=L  starts N actors, of which number 102 owns a child
//     /lag?records=N           reports a lag for the queue, as if it were on Kafka
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/label.hpp>
#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/options.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <csignal>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <utility>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct get_price {
  static constexpr std::string_view name = "shop.get_price";
  using reply = coppice::done;
};
struct add_item {
  static constexpr std::string_view name = "shop.add_item";
  std::string cart, item;
  static constexpr auto key = &add_item::cart;
  using reply = coppice::done;
};
struct set_lock {
  static constexpr std::string_view name = "shop.set_lock";
  std::string cart;
  bool locked = false;
  static constexpr auto key = &set_lock::cart;
  using reply = coppice::done;
};
struct give_item {
  static constexpr std::string_view name = "shop.give_item";
  std::string from;
  add_item gift;
  static constexpr auto key = &give_item::from;
  using reply = coppice::done;
};
struct item_added {
  static constexpr std::string_view name = "shop.item_added";
  std::string item;
  using reply = coppice::done;
};
struct crash {
  std::string cause;
};
struct open_session {
  std::string label;
  using reply = coppice::ref<crash>;
};

struct open_till {
  static constexpr std::string_view name = "shop.open_till";
  int floor = 0;
  static constexpr auto key = &open_till::floor;
};
class till : public coppice::actor<> {
 public:
  explicit till(const coppice::registry_ref<open_till>& all) { register_entry(*this, all, {}); }
};

class price_list : public coppice::actor<get_price> {
 public:
  coppice::task<coppice::done> on(const get_price&) {
    auto waiting = pause(20ms);
    co_await waiting;
    co_return coppice::done{};
  }
};

class statistics : public coppice::actor<item_added> {
 public:
  coppice::done on(const item_added&) { return {}; }
};

struct contents {
  std::string last_item;
  std::int64_t items = 0;
  std::int64_t id = 9'007'199'254'740'993;  // a JavaScript number would round it
  bool locked = false;
};

class cart : public coppice::durable<contents, add_item, set_lock, give_item> {
 public:
  explicit cart(coppice::ref<item_added> sales) : sales_(std::move(sales)) {}

  coppice::result<coppice::done> on(const add_item& a) {
    if (state().locked) return coppice::fail("the cart is locked and cannot take " + a.item);
    change().last_item = a.item;
    ++change().items;
    deliver(*this, sales_, item_added{a.item});
    return coppice::done{};
  }
  coppice::done on(const give_item& g) {
    change().last_item = g.gift.item;
    deliver(*this, coppice::own_group<add_item>(*this), g.gift);
    remind_after(*this, g.gift.item, 3h, set_lock{g.from, false});
    return {};
  }
  coppice::done on(const set_lock& s) {
    change().locked = s.locked;
    return {};
  }

 private:
  coppice::ref<item_added> sales_;
};

class worker : public coppice::actor<crash> {
 public:
  worker() = default;
  explicit worker(const open_session& s) {
    coppice::set_label(*this, s.label);
    if (path().ends_with("/102")) coppice::spawn_child<worker>(*this, {.id = "owned"}).value();
  }
  void on(const crash& c) {
    coppice::set_label(*this, "doomed");
    if (c.cause == "SIGSEGV") std::raise(SIGSEGV);
    throw std::runtime_error(c.cause);
  }
};

struct shop_refs {
  coppice::ref<get_price> prices;
  coppice::ref<add_item, set_lock, give_item> carts;
  coppice::ref<add_item> orders;
  coppice::ref<crash> fragile;
  coppice::ref<open_session> sessions;
};

class gate : public coppice::actor<coppice::interleaved<http::request>> {
 public:
  explicit gate(shop_refs shop) : shop_(std::move(shop)) {}

  coppice::task<coppice::result<http::response>> on(const http::request& r) {
    coppice::result<coppice::done> outcome = coppice::done{};
    if (r.path == "/crash") {
      send(shop_.fragile, crash{parameter(r, "cause")});
    } else if (r.path == "/lag") {
      auto& metrics = coppice::detail::cell_of::get(*this).home().metrics;
      metrics
          .own(coppice::detail::metric_kind::gauge, "coppice_queue_lag", "The lag.",
               {{"queue", "orders"}})
          .value = std::stod(parameter(r, "records"));
    } else if (r.path == "/sessions") {
      for (int left = std::stoi(parameter(r, "count")); left > 0; --left) {
        auto opening = ask(shop_.sessions, open_session{parameter(r, "label")}, 10s);
        auto opened = co_await opening;
        if (!opened) co_return opened.error();
      }
    } else if (r.path == "/lock" || r.path == "/unlock") {
      auto asked = ask(shop_.carts, set_lock{parameter(r, "cart"), r.path == "/lock"}, 10s);
      outcome = co_await asked;
    } else if (r.path == "/gift") {
      const give_item giving{parameter(r, "from"), {parameter(r, "cart"), parameter(r, "item")}};
      auto asked = ask(shop_.carts, giving, 10s);
      outcome = co_await asked;
    } else if (r.path == "/order") {
      auto asked = ask(shop_.orders, add_item{parameter(r, "cart"), parameter(r, "item")}, 10s);
      outcome = co_await asked;
    } else {
      auto pricing = ask(shop_.prices, get_price{}, 10s);
      outcome = co_await pricing;
      if (outcome && r.query.contains("cart")) {
        auto asked = ask(shop_.carts, add_item{parameter(r, "cart"), parameter(r, "item")}, 10s);
        outcome = co_await asked;
      }
    }
    if (!outcome) co_return outcome.error();
    co_return http::response{};
  }

 private:
  static std::string parameter(const http::request& r, const char* name) {
    const auto found = r.query.find(name);
    return found == r.query.end() ? std::string{} : found->second;
  }

  shop_refs shop_;
};

int main(int argc, char** argv) {
  coppice::program service{"shop", "Has something for every view of the dashboard."};
  http::listener_options door;
  std::string worker_id = "importer";
  service.option("--listen", door.address, "the HTTP address");
  service.option("--worker-id", worker_id, "the name of the actor that /crash crashes");
  return service.run(argc, argv, [&](coppice::children& top) {
    shop_refs shop;
    shop.prices = top.replicas<price_list>(
        {.id = "prices", .role = "data", .replicas = 2, .max_in_flight = 1, .max_replicas = 8});
    top.singleton<statistics>(
        {.id = "audit", .rank = service.cluster().has_role("admin") ? 0U : 1U});
    const auto tills = top.add<coppice::registry<open_till>>("tills");
    if (service.cluster().has_role("admin")) top.add<till>("till", tills);
    top.mode({.id = "basic", .when = {shop.prices}});
    auto sales = top.topic<item_added>("sales");
    top.subscribe("reports", sales, top.replicas<statistics>({.id = "statistics"}));
    shop.carts = top.keyed<cart>(
        {.id = "carts", .inbox = {.retry = {1h, 1h, 3}, .report_after = 100ms}}, sales);
    shop.orders =
        top.queue({.id = "orders", .retry = {10ms, 20ms, 2}}, coppice::ref<add_item>{shop.carts});
    shop.fragile = top.add<worker>({.id = worker_id, .backoff = {}});
    shop.sessions = top.dynamic<worker, open_session>({.own = {.id = "sessions"}});
    auto gates = top.add<gate>("gate", shop);
    top.add<http::listener>({.id = "http", .backoff = {}}, door, gates);
  });
}
