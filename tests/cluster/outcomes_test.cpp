// SPDX-License-Identifier: BSD-3-Clause
// How an ask between two nodes can end: those ask outcomes in docs/concepts/remote.md that
// take a supervisor, or bytes that have changed on their way. The others are in exchange_test.
#include "two_nodes.hpp"

#include <coppice/runtime/cluster/directory.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <stdexcept>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;
using two_nodes::stage;

namespace {

struct left {
  int pieces = 0;
};
struct take {
  static constexpr std::string_view name = "test.take";
  int pieces = 0;
  std::string remark{};
  using reply = left;
};
struct crash {
  static constexpr std::string_view name = "test.crash";
};
/// Is in hand for half a second.
struct count_all {
  static constexpr std::string_view name = "test.count_all";
};
/// Is never answered.
struct forget {
  static constexpr std::string_view name = "test.forget";
  using reply = left;
};
/// The store does not take it.
struct burn {
  static constexpr std::string_view name = "test.burn";
  using reply = left;
};

/// Takes 100 ms to start.
class store : public actor<take, crash, count_all, forget> {
 public:
  task<> started() {
    auto opening = pause(100ms);
    co_await opening;
  }
  left on(const take& t) { return {stock_ -= t.pieces}; }
  void on(const crash&) { throw std::runtime_error{"fire"}; }
  task<> on(const count_all&) {
    auto counting = pause(500ms);
    co_await counting;
  }
  void on(const forget&, reply_slot<left>) {}

 private:
  int stock_ = 10;
};
using store_ref = ref<take, crash, count_all, forget, burn>;

/// The stores `a` and `b` of a tree on beta, asked from alpha.
struct company : stage {
  explicit company(const child_options& spec = {}, strategy how = one_for_one)
      : shop(beta.run.system(), "shop",
             [spec, how](children& s) {
               s.strategy(how);
               for (const char* id : {"a", "b"}) {
                 child_options own = spec;
                 own.id = id;
                 s.add<store>(own);
               }
             }),
        paths(beta.run.system()) {
    paths.plant(shop.root());
    beta.here.instead = &paths;
    connect();
    advance(300ms);
    REQUIRE(shop.up());
    for (const auto& at : {a, b}) CHECK(ask(at, take{0}));  // alpha knows them
  }
  ~company() { beta.here.instead = nullptr; }

  /// A request or its answer is changed on its way: it ends with a byte that begins no value.
  static void spoil(two_nodes::node& from) {
    REQUIRE_FALSE(from.out->messages.empty());
    from.out->messages.back().text.back() = std::byte{0xc1};
  }

  supervised_tree shop;
  tree_directory paths;
  const store_ref a = alpha.at<take, crash, count_all, forget, burn>("beta:/shop/a");
  const store_ref b = alpha.at<take, crash, count_all, forget, burn>("beta:/shop/b");
};

/// What the asker knows, and whether it may simply ask again.
template <class R>
std::string said(const result<R>& r) {
  if (r) return "answered";
  return std::string{name(r.error().code())} + (r.error().not_executed() ? ", not executed" : "");
}
template <class E>
std::string said(testing::executor::question<E>& asked) {
  return asked.answered() ? said(asked.take()) : "no answer";
}

}  // namespace

TEST_CASE("an actor elsewhere whose spec says so rejects asks while it is being restarted") {
  company c{{.reject_while_restarting = true}};
  c.alpha.run.send(c.a, crash{});
  c.settle();
  CHECK(said(c.ask(c.a, take{1}, 50ms)) == "restarting, not executed");
  c.advance(110ms);
  CHECK(c.ask(c.a, take{1}).value().pieces == 9);
}

TEST_CASE("an ask that waits for an actor elsewhere is dropped by the restart of its group") {
  company c{{}, one_for_all};
  c.alpha.run.send(c.b, count_all{});
  auto waits = c.alpha.run.begin_ask(c.b, take{1}, 5s);
  c.settle();
  c.alpha.run.send(c.a, crash{});
  c.advance(1s);
  CHECK(said(waits) == "restarting, not executed");
  CHECK(c.ask(c.b, take{1}).value().pieces == 9);
}

TEST_CASE("an ask whose deadline passes in the mailbox of an actor elsewhere has expired there") {
  company c;
  c.alpha.run.send(c.a, count_all{});
  auto hasty = c.alpha.run.begin_ask(c.a, take{1}, 200ms);
  auto patient = c.alpha.run.begin_ask(c.a, take{2}, 5s);
  c.advance(600ms);
  CHECK(said(hasty) == "expired, not executed");
  REQUIRE(patient.answered());
  CHECK(patient.take().value().pieces == 8);
}

TEST_CASE("an ask that an actor elsewhere gives no answer to is told so") {
  company c;
  CHECK(said(c.ask(c.a, forget{})) == "unanswered");
}

TEST_CASE("an ask whose answer does not come by the deadline has an unknown outcome") {
  company c;
  auto asked = c.alpha.run.begin_ask(c.a, take{1}, 100ms);
  c.alpha.run.run_until_idle();
  c.alpha.out->messages.clear();  // a peer that swallows everything
  c.advance(2s);
  CHECK(said(asked) == "timeout");
}

TEST_CASE("an ask that an actor elsewhere does not take is told so before it is sent") {
  company c;
  const auto sent = c.alpha.actors->counts().asks_sent;
  CHECK(said(c.ask(c.a, burn{})) == "unknown_event, not executed");
  CHECK(c.alpha.actors->counts().asks_sent == sent);
}

TEST_CASE("an ask that is longer than a message may be is not sent") {
  company c;
  CHECK(said(c.ask(c.a, take{1, std::string(200'000, 'x')})) == "limit, not executed");
  CHECK(c.ask(c.a, take{1}).value().pieces == 9);
}

TEST_CASE("an ask is refused when the way to its node is full, and so is what waits before it") {
  company c;
  c.alpha.out->places = 0;
  for (int i = 0; i < 10'001; ++i) {
    c.alpha.run.send(c.a, crash{});  // the first of them is in the proxy's hand
    if (i == 0) c.alpha.run.run_until_idle();
  }
  auto asked = c.alpha.run.begin_ask(c.a, take{1});
  c.alpha.run.run_until_idle();
  CHECK(said(asked) == "overloaded, not executed");
  CHECK(c.alpha.dead(dead_letter_reason::overflow) == 0);
}

TEST_CASE("a request that cannot be read where it arrives is invalid, and was not executed") {
  company c;
  auto asked = c.alpha.run.begin_ask(c.a, take{1});
  c.alpha.run.run_until_idle();
  company::spoil(c.alpha);
  c.settle();
  CHECK(said(asked) == "invalid");
  CHECK(c.beta.dead(dead_letter_reason::malformed) == 1);
  CHECK(c.ask(c.a, take{1}).value().pieces == 9);
}

TEST_CASE("a reply that cannot be read leaves the outcome unknown") {
  company c;
  auto asked = c.alpha.run.begin_ask(c.a, take{1});
  c.alpha.run.run_until_idle();
  REQUIRE(c.deliver(c.alpha, c.beta));
  c.beta.run.run_until_idle();
  company::spoil(c.beta);
  c.settle();
  CHECK(said(asked) == "crashed");
  CHECK(c.ask(c.a, take{1}).value().pieces == 8);
}
