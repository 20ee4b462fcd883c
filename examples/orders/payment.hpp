// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/runtime/durable/durable.hpp>

#include <set>
#include <stdexcept>
#include <utility>

struct money {
  std::int64_t cents = 30'000;
  std::set<std::string> paid{};  ///< orders charged by builds without the idempotency key
};

/// One for each customer.
class account : public coppice::durable<money, charge, get_balance> {
 public:
  coppice::result<coppice::done> on(const charge& c) {
    if (state().paid.contains(c.order)) return coppice::done{};
    if (c.cents > state().cents) return coppice::fail("not enough money");
    change().cents -= c.cents;
    return coppice::done{};
  }
  amount on(const get_balance&) { return {state().cents}; }
};

/// Crashes now and then, as an unreliable library does. Its supervisor starts it again, and the
/// guard before it repeats the request: the order notices nothing.
class till : public coppice::actor<charge> {
 public:
  explicit till(coppice::ref<charge> accounts) : accounts_(std::move(accounts)) {}

  coppice::task<coppice::result<coppice::done>> on(const charge& c) {
    if (++count_ % 20 == 0) throw std::runtime_error("the card reader has gone mad");
    auto asking = ask(accounts_, c, 5s);
    auto answer = co_await asking;  // other actors run meanwhile
    co_return answer;
  }

 private:
  coppice::ref<charge> accounts_;
  int count_ = 0;  // gone with each crash: what must not be lost is in the accounts
};
