// SPDX-License-Identifier: BSD-3-Clause
// Chains of asks that are too long, although they have no cycle.
#include "stage.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <string>
#include <utility>

using namespace coppice;
using namespace stage;

namespace {

struct descend {
  std::string id = "key";
  static constexpr auto key = &descend::id;
  static constexpr bool idempotent = true;
  using reply = done;
};

class chain_end : public actor<descend> {
 public:
  done on(const descend&) { return {}; }
};

class awaiting_step : public actor<descend> {
 public:
  awaiting_step(ref<descend> next, int* asks) : next_(std::move(next)), asks_(*asks) {}
  task<result<done>> on(const descend& d) {
    ++asks_;
    auto asking = ask(next_, d, 5s);
    auto reply = co_await asking;
    co_return reply;
  }

 private:
  ref<descend> next_;
  int& asks_;
};

class delegating_step : public actor<descend> {
 public:
  explicit delegating_step(ref<descend> next) : next_(std::move(next)) {}
  void on(const descend& d, reply_slot<done> slot) { delegate(*this, next_, d, std::move(slot)); }

 private:
  ref<descend> next_;
};

class continuing_step : public actor<descend> {
 public:
  explicit continuing_step(ref<descend> next) : next_(std::move(next)) {}
  void on(const descend& d, reply_slot<done> slot) {
    ask(next_, d, 5s).then([slot = std::move(slot)](const result<done>& reply) mutable {
      slot.answer(reply.value());
    });
  }

 private:
  ref<descend> next_;
};

using chain_tail = std::function<ref<descend>(children&, const ref<descend>& end)>;

/// Asks through a guard and so many awaiting actors, of which each must run once.
result<done> ask_through(int callers, const chain_tail& tail) {
  int asks = 0;
  world w;
  ref<descend> first;
  w.open([&](children& top) {
    first = tail(top, top.add<chain_end>("end"));
    for (int i = 0; i < callers; ++i)
      first = top.add<awaiting_step>(std::to_string(i), first, &asks);
    first = top.guard({.id = "retrying"}, first);
  });
  auto reply = w.run.ask(first, descend{});
  CHECK(asks == callers);
  return reply;
}

void check_limit_at(const chain_tail& tail) {
  CHECK(ask_through(64, tail));
  const auto reply = ask_through(65, tail);
  REQUIRE_FALSE(reply);
  CHECK(reply.error().code() == errc::limit);
  CHECK(reply.error().message().find("cycle") == std::string::npos);
  const cause* const why = find_exceeded(detail::lasting_limit::service, reply.error());
  REQUIRE(why);
  CHECK(why->what.starts_with("the chain of asks is too long: more than 64 callers"));
  CHECK(why->where == "/shop/tail");
}

template <class Step>
ref<descend> add_200(children& top, ref<descend> next) {
  for (int i = 0; i < 200; ++i) next = top.add<Step>("step" + std::to_string(i), next);
  return next;
}

}  // namespace

TEST_CASE("a request for which more than 64 callers wait goes no further, and is not retried") {
  int asks = 0;
  SUBCASE("an ask") {
    check_limit_at(
        [&](children& top, auto& end) { return top.add<awaiting_step>("tail", end, &asks); });
  }
  SUBCASE("a delegation") {
    check_limit_at([](children& top, auto& end) { return top.add<delegating_step>("tail", end); });
  }
  SUBCASE("a guard") {
    check_limit_at([](children& top, auto& end) { return top.guard({.id = "tail"}, end); });
  }
  SUBCASE("replicas") {
    check_limit_at([](children& top, auto&) { return top.replicas<chain_end>({.id = "tail"}); });
  }
}

TEST_CASE("the remedies that the error names do not lengthen a chain") {
  CHECK(ask_through(64, add_200<delegating_step>));
  CHECK(ask_through(64, add_200<continuing_step>));
}

TEST_CASE(
    "the limit also applies to a chain that contains its asker, as one from another node does") {
  world w;
  const auto asker = w.run.system().spawn<chain_end>({.id = "asker"});
  detail::request_node<descend> received{descend{}};
  for (int callers = 1; callers <= 65; ++callers) {
    received.chain = new detail::chain_link{1, {}, received.chain};
    detail::request_node<descend> next{descend{}};
    next.from(detail_ref::get(asker));
    REQUIRE(detail::inherit_chain(next, received) == (callers <= 64));
  }
}
