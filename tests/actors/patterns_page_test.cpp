// SPDX-License-Identifier: BSD-3-Clause
// The programs of docs/concepts/patterns.md.
#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/testing/responder.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

using namespace std::chrono_literals;
using coppice::actor, coppice::reentrant_actor, coppice::ref, coppice::reply_set,
    coppice::reply_slot, coppice::result, coppice::task;

namespace {

struct price {
  int cents = 0;
};
struct quote {
  unsigned item = 0;
  using reply = price;
};
struct quote_all {
  std::vector<unsigned> items;
  using reply = price;
};
using supplier_list = std::vector<ref<quote>>;

struct supplier : reentrant_actor<quote> {
  supplier(std::chrono::milliseconds delay, int cents) : delay_(delay), cents_(cents) {}
  task<price> on(const quote&) {
    auto working = pause(delay_);
    co_await working;
    co_return price{cents_};
  }
  const std::chrono::milliseconds delay_;
  const int cents_;
};

template <class E>
struct buyer : reentrant_actor<E> {
  explicit buyer(supplier_list all) : suppliers_(std::move(all)) {}
  const supplier_list suppliers_;
};

struct basket : buyer<quote_all> {
  using buyer::buyer;
  task<result<price>> on(const quote_all& q) {
    reply_set<price> replies{*this, 4};  // at most four requests are in flight
    for (const unsigned item : q.items) replies.ask(suppliers_.front(), quote{item}, 1s);
    auto waiting = replies.all();
    const auto prices = co_await waiting;  // in the order of q.items
    price total;
    for (const result<price>& each : prices) {
      if (!each) co_return each.error();
      total.cents += each->cents;
    }
    co_return total;
  }
};

struct aggregator : buyer<quote> {
  using buyer::buyer;
  task<result<price>> on(const quote& q) {
    reply_set<price> replies{*this};
    for (const auto& to : suppliers_) replies.ask(to, q, time_left(*this, 1s));
    for (std::vector<int> offers; !replies.empty();) {
      auto waiting = replies.next();
      const auto got = co_await waiting;
      if (got->reply) offers.push_back(got->reply->cents);
      if (offers.size() == 2) co_return price{std::min(offers[0], offers[1])};
    }
    co_return coppice::fail("too few offers");
  }
};

struct hedger : buyer<quote> {
  using buyer::buyer;
  task<result<price>> on(const quote& q) {
    reply_set<price> replies{*this};
    for (std::size_t next = 0; next < suppliers_.size() || !replies.empty(); ++next) {
      if (next < suppliers_.size()) replies.ask(suppliers_[next], q, time_left(*this, 1s));
      auto waiting = replies.next(50ms);
      const auto got = co_await waiting;
      if (got && got->reply) co_return got->reply;
    }
    co_return coppice::fail("all suppliers have failed");
  }
};

struct router : buyer<quote> {
  using buyer::buyer;
  void on(const quote& q, reply_slot<price> slot) {
    delegate(*this, suppliers_[q.item % suppliers_.size()], q, std::move(slot));
  }
};

struct price_library {
  void look_up(unsigned, std::function<void(int)> then) { pending = std::move(then); }
  std::function<void(int)> pending;
};
struct adapter : reentrant_actor<quote> {
  explicit adapter(price_library* library) : library_(*library) {}
  task<result<price>> on(const quote& q) {
    reply_set<int> replies{*this};
    library_.look_up(q.item, replies.callback(1s));  // takes a std::function<void(int)>
    auto waiting = replies.next();
    const auto got = co_await waiting;
    if (!got->reply) co_return got->reply.error();
    co_return price{*got->reply};
  }
  price_library& library_;
};

struct button {
  int digit = 0;
};
struct door {
  bool is_open = false;
};
struct status {
  using reply = door;
};
struct state_timeout {};

class code_lock : public actor<button, status, state_timeout> {
 public:
  void on(const button& b) {
    typed_ = (typed_ * 10 + b.digit) % 10'000;
    set_open(typed_ == 1234);
    send_after("state", is_open_ ? 10s : 30s, state_timeout{});  // replaces the previous timer
  }
  void on(const state_timeout&) {
    typed_ = 0;
    set_open(false);
  }
  door on(const status&) const { return {is_open_}; }

 private:
  void set_open(bool is_open) {
    is_open_ = is_open;
    postpone<button>(*this, is_open);  // buttons wait until the door is locked again
  }

  int typed_ = 0;
  bool is_open_ = false;
};

struct loan {
  ref<quote> worker;
  std::shared_ptr<void> lease;  // returns the worker when its last copy is destroyed
};
struct checkout {
  using reply = loan;
};
struct checkin {
  ref<quote> worker;
  std::uint32_t lent_by = 0;
};

class lender : public actor<checkout, checkin> {
 public:
  explicit lender(std::vector<ref<quote>> workers) : idle_(std::move(workers)) { update(); }

  loan on(const checkout&) {
    const checkin back{idle_.back(), incarnation()};
    idle_.pop_back();
    update();
    const auto give_back = [out = coppice::outside{*this}, to = self(), back](void*) {
      out.send(to, back);
    };
    return {back.worker, {nullptr, give_back}};
  }
  void on(const checkin& c) {
    if (c.lent_by == incarnation()) idle_.push_back(c.worker);  // a restart has refilled the pool
    update();
  }

 private:
  void update() { postpone<checkout>(*this, idle_.empty()); }

  std::vector<ref<quote>> idle_;
};

struct market {
  template <class T, class... As>
  typename T::address spawn(const As&... arguments) {
    return run.system().spawn<T>({.id = "actor"}, arguments...);
  }
  coppice::testing::executor run;
  supplier_list all{spawn<supplier>(899ms, 1), spawn<supplier>(99ms, 20),
                    spawn<supplier>(199ms, 10)};
};

}  // namespace

TEST_CASE_FIXTURE(market, "patterns: a basket has four requests in flight") {
  CHECK(run.ask(spawn<basket>(all), quote_all{{1, 2, 3, 4, 5}}).value().cents == 5);
  CHECK(run.now() / 100ms == 18);
}

TEST_CASE_FIXTURE(market, "patterns: the aggregator takes the better of the first two offers") {
  CHECK(run.ask(spawn<aggregator>(all), quote{}).value().cents == 10);
  CHECK(run.now() < 210ms);
}

TEST_CASE_FIXTURE(market, "patterns: a hedged request does not wait for a slow supplier") {
  CHECK(run.ask(spawn<hedger>(all), quote{}).value().cents == 20);
  CHECK(run.now() < 160ms);
}

TEST_CASE_FIXTURE(market, "patterns: a library's callback becomes the reply") {
  price_library library;
  auto asked = run.begin_ask(spawn<adapter>(&library), quote{});
  run.run_until_idle();
  library.pending(7);
  run.run_until_idle();
  CHECK(asked.take().value().cents == 7);
}

TEST_CASE("patterns: a responder answers a forwarded request") {
  coppice::testing::executor run;
  coppice::testing::responder<quote> backend{run.system()};
  const auto front = run.system().spawn<router>({.id = "router"}, std::vector{backend.address()});
  auto asked = run.begin_ask(front, quote{3});
  run.run_until_idle();
  auto request = backend.next().value();
  CHECK(request.event.item == 3);
  request.slot.answer(price{250});
  run.run_until_idle();
  CHECK(asked.take().value().cents == 250);
}

TEST_CASE_FIXTURE(market, "patterns: buttons wait while the lock is open") {
  const auto lock = spawn<code_lock>();
  for (const int digit : {1, 2, 3, 4, 1, 2, 3}) run.send(lock, button{digit});
  CHECK(run.ask(lock, status{})->is_open);
  run.advance(11s);
  CHECK_FALSE(run.ask(lock, status{})->is_open);
  run.send(lock, button{4});
  CHECK(run.ask(lock, status{})->is_open);
}

TEST_CASE_FIXTURE(market, "patterns: the pool loses no worker to a caller that has given up") {
  const auto pool = spawn<lender>(supplier_list{all[0]});
  loan first = run.ask(pool, checkout{}).value();
  CHECK_FALSE(run.ask(pool, checkout{}, 100ms));
  run.begin_ask(pool, checkout{});  // its reply is discarded
  first = {};
  CHECK(run.ask(pool, checkout{}));
}
