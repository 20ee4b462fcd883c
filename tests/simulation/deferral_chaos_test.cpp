// SPDX-License-Identifier: BSD-3-Clause
// Handlers defer their requests through every kind of receiver, while callers repeat those requests
// in the same ways and nodes fail. Each request must be applied exactly once.
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include "ledger.hpp"
#include "memory_topic.hpp"
#include "seeds.hpp"

#include <array>

using namespace simulated_ledger;

namespace {

constexpr int deferrals_of_order = 3, orders_of_seed = 12;

struct order {
  static constexpr std::string_view name = "test.order";
  std::string shop;
  int number = 0;
  int deferrals = 0;  ///< stays 0 for even numbers, so that repeats equal the deferred events
  static constexpr auto key = &order::shop;
  static constexpr auto idempotency_key = &order::number;
  using reply = done;
};
struct order_book {
  std::map<int, int> deferrals{}, applied{};  ///< by number
};
struct get_order_book {
  static constexpr std::string_view name = "test.get_order_book";
  std::string shop;
  static constexpr auto key = &get_order_book::shop;
  using reply = order_book;
};

/// A node's refs that lead to the shops. The first is their group.
using order_routes = std::vector<ref<order>>;

class order_shop : public durable<order_book, order, get_order_book> {
 public:
  order_shop(const order_routes* routes, std::uint64_t seed) : routes_(*routes), seed_(seed) {}

  task<done> on(const order& o) {
    const bool is_changed = o.number % 2 == 1;
    const int deferrals = is_changed ? o.deferrals : change().deferrals[o.number]++;
    if (deferrals >= deferrals_of_order) {
      ++change().applied[o.number];
      co_return done{};
    }
    const order next{o.shop, o.number, is_changed ? deferrals + 1 : 0};
    const std::size_t route =
        (seed_ + static_cast<std::size_t>(o.number + 2 * deferrals)) % (routes_.size() + 1);
    if (route == routes_.size()) {
      remind_after(*this, std::to_string(o.number), 100ms, next);
    } else if (route == 0 || o.number % 4 != 1) {
      deliver(*this, routes_[route], next);
    } else {
      for (bool is_enqueued = false; !is_enqueued;) {
        auto delay = pause(50ms);
        co_await delay;
        auto asked = ask(routes_[route], next, 1s);
        const auto reply = co_await asked;
        is_enqueued = reply.has_value();
      }
    }
    co_return done{};
  }
  order_book on(const get_order_book&) const { return state(); }

 private:
  const order_routes& routes_;
  const std::uint64_t seed_;
};

/// The number of orders that were not applied exactly once.
int wrong_orders(std::uint64_t seed) {
  memory_topic broker{
      2, [] { return std::chrono::duration_cast<std::chrono::milliseconds>(world->now()); }};
  std::array<order_routes, 3> routes;
  std::array<ref<get_order_book>, 3> books;
  const auto build = [&](testing::simulated_node& n, children& top) {
    detail::queue_registry::of(detail::core_of(n.system())).open_broker =
        [&broker](const std::string& id) { return id == "brokered" ? broker.connect() : nullptr; };
    const auto shops = top.keyed<order_shop>("shops", &routes[n.index()], seed);
    const ref<order> queue = top.queue<order>("queue", top.guard("guard", ref<order>{shops}));
    const ref<order> topic = top.topic<order>("topic");
    top.subscribe("subscription", topic, queue);
    routes[n.index()] = {shops, queue, topic, top.queue<order>("brokered", shops)};
    books[n.index()] = shops;
  };
  ledger l{seed, {"alpha", "beta", "gamma"}, build};
  const auto ask = [&l]<class E>(const ref<E>& to, const E& request) {
    auto asked = l.run[0].run().begin_ask(to, request, 20s);
    l.run.advance_until([&] { return asked.answered(); }, 21s);
    return asked.take();
  };
  for (int number = 0; number < orders_of_seed; ++number) {
    const order placed{std::to_string(number % 3), number};
    int accepted = 0;
    for (int attempt = 0; attempt < 20 && accepted < 3; ++attempt)
      accepted += ask(routes[0][l.run.any(routes[0].size())], placed) ? 1 : 0;
    if (l.run.any(3) == 0) make_trouble(l);
  }
  l.run.advance(20s);
  int wrong = 0;
  for (int number = 0; number < orders_of_seed; ++number) {
    const auto applied = [&] {
      return ask(books[0], get_order_book{std::to_string(number % 3)}).value().applied[number];
    };
    while (applied() == 0 && l.run.now() < 3min) l.run.advance(5s);
    wrong += applied() == 1 ? 0 : 1;
  }
  routes = {};
  books = {};
  return wrong;
}

}  // namespace

TEST_CASE("a deferred request is applied once, whatever its route, its repeats and the faults" *
          seeds::suite()) {
  const seeds all{2, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    CHECK(wrong_orders(seed) == 0);
  }
}

TEST_CASE("deferred events without tags are dropped as repeats") {
  CHECK(some_seed_fails_without(&detail::fault_switches::separate_deferred_events,
                                [](std::uint64_t seed) { return wrong_orders(seed) > 0; }));
}
