// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/runtime/durable/durable.hpp>

#include <utility>

/// Processes one order: reserves the goods, charges the account and commits the result.
///
/// If this handler is interrupted, by a crash or by the loss of its node, it runs again from its
/// beginning, on another node perhaps. So every request that it sends must be safe to repeat.
class order : public coppice::durable<progress, place, look_up> {
 public:
  order(coppice::ref<reserve, settled> stock, coppice::ref<charge> payment,
        coppice::ref<settled> accounts)
      : stock_(std::move(stock)), payment_(std::move(payment)), accounts_(std::move(accounts)) {}

  coppice::task<coppice::result<coppice::done>> on(const place& p) {
    if (state().state != "unknown") co_return coppice::done{};  // it was placed twice
    auto reserving = ask(stock_, reserve{p.article, p.order, p.quantity}, 5s);
    auto goods = co_await reserving;
    if (!goods) co_return refused_or_later(p, goods.error());

    const std::int64_t cents = p.quantity * goods->cents;
    auto paying = ask(payment_, charge{p.customer, p.order, cents}, 5s);
    auto paid = co_await paying;
    if (!paid) {
      if (is_refusal(paid.error())) {  // no money: the goods go back first
        auto giving_back = ask(stock_, reserve{p.article, p.order, 0}, 5s);
        auto back = co_await giving_back;
        if (!back) co_return coppice::not_now(back.error().message());
      }
      co_return refused_or_later(p, paid.error());
    }
    co_return end(p, {.state = "shipped", .paid = cents});
  }
  progress on(const look_up&) { return state(); }

 private:
  /// The shelf or the account has refused. Any other error is a failure to reach them.
  static bool is_refusal(const coppice::error& e) { return e.code() == coppice::errc::failed; }

  /// After `not_now` the queue tries again later, for up to a week.
  coppice::result<coppice::done> refused_or_later(const place& p, const coppice::error& e) {
    if (!is_refusal(e)) return coppice::not_now(e.message());
    return end(p, {.state = "refused", .why = e.why()->what});
  }
  coppice::done end(const place& p, progress last) {
    change() = std::move(last);
    // These are sent after the commit, so a kill can lose them. They only free space: anything
    // that must happen is requested with `ask` before the order ends.
    send(stock_, settled{p.article, p.order});
    send(accounts_, settled{p.customer, p.order});
    return {};
  }

  coppice::ref<reserve, settled> stock_;
  coppice::ref<charge> payment_;
  coppice::ref<settled> accounts_;
};
