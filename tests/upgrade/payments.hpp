// SPDX-License-Identifier: BSD-3-Clause
// The outbox, reminders, a topic, idempotency keys and a lease, for payments.py.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "common.hpp"

namespace upgrade::payments {

/// How often each payment has arrived, by route and payment: `deliver 7`.
struct account_state {
  std::map<std::string, int> arrived{};
  int payments = 0, ticks = 0;
};
struct get_account {
  static constexpr std::string_view name = "payments.get_account";
  std::string id;
  static constexpr auto key = &get_account::id;
  using reply = account_state;
};
struct receipt {
  int number = 0, fee = 0;
};
/// Reaches `to` by `deliver` and through a topic, and the payer by a reminder.
struct pay {
  static constexpr std::string_view name = "payments.pay";
  std::string id, request, to;
  std::unordered_map<std::string, std::string> tags;
  static constexpr auto key = &pay::id;
  static constexpr auto idempotency_key = &pay::request;
  using reply = receipt;
};
struct arrival {
  static constexpr std::string_view name = "payments.arrival";
  std::string id, what;
  static constexpr auto key = &arrival::id;
  using reply = coppice::done;
};
struct period_ended {
  static constexpr std::string_view name = "payments.period_ended";
};

/// During an outage, arrivals await a retry.
class account : public coppice::durable<account_state, get_account, pay, arrival, period_ended> {
 public:
  explicit account(coppice::ref<arrival> topic) : topic_(std::move(topic)) {}

  account_state on(const get_account&) { return state(); }
  receipt on(const pay& p) {
    deliver(*this, coppice::own_group<arrival>(*this), arrival{p.to, "deliver " + p.request});
    deliver(*this, topic_, arrival{p.to, "topic " + p.request});
    remind_after(*this, "r" + p.request, 500ms, arrival{p.id, "reminder " + p.request});
    remind_every(*this, "tick", 1s, period_ended{});
    return {++change().payments, -1};
  }
  coppice::result<coppice::done> on(const arrival& a) {
    if (is_outage()) return coppice::retry_later("deferred by the test");
    ++change().arrived[a.what];
    return coppice::done{};
  }
  void on(const period_ended&) { ++change().ticks; }

 private:
  coppice::ref<arrival> topic_;
};

struct token {
  std::uint64_t term = 0;
};
struct get_token {
  static constexpr std::string_view name = "payments.get_token";
  static constexpr bool idempotent = true;
  using reply = token;
};
class job : public coppice::singleton_actor<get_token> {
 public:
  token on(const get_token&) { return {fencing_token(*this)}; }
};

inline void add(coppice::children& top, http::routes& api) {
  const coppice::retry_options retry{200ms, 2s, 5};
  const auto topic = top.topic<arrival>("payments");
  const auto wallets =
      top.keyed<account>({.id = "wallets", .inbox = {.retry = retry}, .idempotency_ttl = ten_years},
                         coppice::ref<arrival>{topic});
  top.subscribe({.id = "credits", .retry = retry, .time_to_live = ten_years}, topic, wallets);
  api.post<pay>("/api/wallets/{id}/payments", wallets);
  api.get<get_account>("/api/wallets/{id}", wallets);
  api.get<get_token>("/api/token", top.singleton<job>("job"));
}

}  // namespace upgrade::payments
