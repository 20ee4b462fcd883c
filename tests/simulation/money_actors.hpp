// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "money_plan.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/queue/outbox.hpp>

#include <stdexcept>
#include <string_view>

/// The actors that make the payments. None has an idempotency key, or looks for duplicates.
namespace generated::money {

using coppice::done;
using coppice::ref;
using coppice::result;
using coppice::task;

inline constexpr millis deadline = 60s;

struct pay {
  static constexpr std::string_view name = "money.pay";
  std::string id;
  std::size_t number = 0;
  static constexpr auto key = &pay::id;
  using reply = done;
};
struct get_statement {
  static constexpr std::string_view name = "money.get_statement";
  std::string id;
  static constexpr auto key = &get_statement::id;
  using reply = statement;
};

/// One node's ways to a group.
struct addresses {
  ref<pay, get_statement> actors{};
  ref<pay> desk{}, queue{};
};
using node_addresses = std::array<addresses, groups>;

class desk : public coppice::actor<pay> {
 public:
  explicit desk(ref<pay> actors) : actors_(std::move(actors)) {}
  void on(const pay& p, coppice::reply_slot<done> slot) {
    coppice::delegate(*this, actors_, p, std::move(slot));
  }

 private:
  const ref<pay> actors_;
};

class account : public coppice::durable<statement, pay, get_statement> {
 public:
  account(payments* all, const node_addresses* to) : all_(*all), to_(*to) {}

  statement on(const get_statement&) { return state(); }
  task<result<done>> on(const pay& p) {
    payment& x = all_[p.number];
    const int run = ++x.runs;
    // The one duty of a handler that commits is to skip the steps that it has committed.
    const bool resumes = std::ranges::contains(state().applied, part{x.number, false});
    for (std::size_t i = resumes ? x.commits_before.value_or(0) : 0; i < x.further.size(); ++i) {
      if (i == x.commits_before && !resumes) {
        change().applied.push_back({x.number, false});
        auto committed = coppice::commit(*this);
        co_await committed;
      }
      auto paying = pay_further(&all_[x.further[i]]);
      co_await paying;
    }
    change().applied.push_back({x.number, true});
    if (x.takes > 0ms) {
      auto working = pause(x.takes);
      co_await working;
    }
    const bool is_early = x.ends == ending::fails_at_first && run <= 2;
    if (x.ends == ending::throws) throw std::runtime_error{"the payment has thrown"};
    if (is_early && run == 1) co_return coppice::retry_later("the bank is closed");
    if (x.ends == ending::refuses || is_early) co_return coppice::fail("the payment is refused");
    co_return done{};
  }

 private:
  task<> pay_further(const payment* next) {
    const addresses& to = to_.at(next->group);
    const pay event{next->key, next->number};
    if (next->by == way::send) send(to.actors, event);
    if (next->by == way::deliver) coppice::deliver(*this, to.actors, event);
    if (!next->is_request()) co_return;
    auto asked = ask(next->by == way::ask ? ref<pay>{to.actors} : to.desk, event, deadline);
    const result<done> reply = co_await asked;
    if (reply) change().confirmed.push_back(next->number);
    else if (reply.error().code() == coppice::errc::failed)
      change().refused.push_back(next->number);
  }

  payments& all_;
  const node_addresses& to_;
};

}  // namespace generated::money
