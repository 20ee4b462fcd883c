// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>

#include <utility>

/// Processes one order: reserves the goods, charges the account and commits the result.
///
/// If this handler is interrupted, by a crash or by the loss of its node, it runs again from its
/// beginning, on another node perhaps. Its requests to durable actors take effect once.
class order : public coppice::durable<progress, place, forget, look_up> {
 public:
  order(coppice::ref<reserve> stock, coppice::ref<charge> payment, coppice::ref<order_ended> ended)
      : stock_(std::move(stock)), payment_(std::move(payment)), ended_(std::move(ended)) {}

  coppice::task<coppice::result<coppice::done>> on(const place& p) {
    if (state().state != "unknown") co_return coppice::done{};  // it was placed twice
    auto reserving = ask(stock_, reserve{p.article, p.order, p.quantity}, 5s);
    auto goods = co_await reserving;
    if (!goods) co_return refused_or_later(p, goods.error());

    const std::int64_t cents = p.quantity * goods->cents;
    auto paying = ask(payment_, charge{p.customer, p.order, cents}, 5s);
    auto paid = co_await paying;
    if (!paid) co_return refused_or_later(p, paid.error());
    co_return end(p, {.state = "shipped", .paid = cents});
  }
  void on(const forget&) { erase(); }
  progress on(const look_up&) { return state(); }

 private:
  /// `failed`: the shelf or the account has refused. Any other error is a failure to reach them,
  /// and after `retry_later` the queue tries again later, for up to a week.
  coppice::result<coppice::done> refused_or_later(const place& p, const coppice::error& e) {
    if (e.code() != coppice::errc::failed) return coppice::retry_later(e.message());
    return end(p, {.state = "refused", .why = e.why()->what});
  }
  /// The result, the message and the reminder are one commit.
  coppice::done end(const place& p, progress last) {
    deliver(*this, ended_, order_ended{p.order, p.customer, p.article, last.state == "shipped"});
    remind_after(*this, "forget", std::chrono::days{90}, forget{});
    change() = std::move(last);
    return {};
  }

  coppice::ref<reserve> stock_;
  coppice::ref<charge> payment_;
  coppice::ref<order_ended> ended_;
};
