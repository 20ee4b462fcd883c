// SPDX-License-Identifier: BSD-3-Clause
// Activities, for workflow.py. During an outage, the beginning of an account's key decides where
// its work is held up.
#pragma once

#include <fstream>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common.hpp"

namespace upgrade::workflow {

struct receipt {
  std::string text;
};
struct charge {
  static constexpr std::string_view name = "workflow.charge";
  std::string account;
  int number = 0;
  std::string request{};
  static constexpr auto idempotency_key = &charge::request;
  using reply = receipt;
};
struct check_outage {};

/// The worker. It appends a line to the file `attempts` for each attempt.
class cashier : public coppice::actor<charge, check_outage> {
 public:
  void started() { send_every(100ms, check_outage{}); }

  void on(const charge& job, coppice::reply_slot<receipt> slot) {
    std::ofstream{"attempts", std::ios::app} << job.account << ' ' << job.number << ' '
                                             << job.request << '\n';
    const auto is_held = [&job](std::string_view kind) {
      return job.account.starts_with(kind) && is_outage();
    };
    receipt paid{"receipt-" + std::to_string(job.number)};
    if (job.account.starts_with("declined") || is_held("failing"))
      slot.answer(coppice::fail(coppice::failure_kind::conflict, "declined by the test"));
    else if (is_held("deferred")) slot.answer(coppice::retry_later("deferred by the test"));
    else if (is_held("slow")) in_flight_.emplace_back(std::move(slot), std::move(paid));
    else slot.answer(std::move(paid));
  }
  void on(const check_outage&) {
    if (is_outage()) return;
    for (auto& [slot, paid] : in_flight_) slot.answer(std::move(paid));
    in_flight_.clear();
  }

 private:
  std::vector<std::pair<coppice::reply_slot<receipt>, receipt>> in_flight_;
};

struct charge_outcome {
  int number = 0;
  std::string request, text;
};
/// Lists everything that has arrived, so that a loss, a repetition or a wrong order is visible.
struct account_state {
  std::vector<charge_outcome> outcomes{};
  std::map<std::string, std::vector<int>> credits{};  ///< by sender
};
struct get_account {
  static constexpr std::string_view name = "workflow.get_account";
  std::string id;
  static constexpr auto key = &get_account::id;
  using reply = account_state;
};
/// Starts a charge, and delivers a credit to each of `payees`, in one commit.
struct pay {
  static constexpr std::string_view name = "workflow.pay";
  std::string id;
  int number = 0;
  std::vector<std::string> payees;
  static constexpr auto key = &pay::id;
  using reply = coppice::done;
};
struct credit {
  static constexpr std::string_view name = "workflow.credit";
  std::string id, sender;
  int number = 0;
  static constexpr auto key = &credit::id;
  using reply = coppice::done;
};
using charge_result = coppice::activity_result<charge>;

class account : public coppice::durable<account_state, get_account, pay, credit, charge_result> {
 public:
  account_state on(const get_account&) { return state(); }
  coppice::done on(const pay& p) {
    const char* const activity = p.id.starts_with("declined") ? "brief-charges" : "charges";
    start_activity(*this, coppice::find_activity<charge>(*this, activity), charge{p.id, p.number});
    for (const std::string& payee : p.payees)
      deliver(*this, coppice::own_group<credit>(*this), credit{payee, p.id, p.number});
    return {};
  }
  coppice::result<coppice::done> on(const credit& c) {
    if (defers_inbox(c.id)) return coppice::retry_later("deferred by the test");
    change().credits[c.sender].push_back(c.number);
    return coppice::done{};
  }
  coppice::result<coppice::done> on(const charge_result& r) {
    if (defers_inbox(r.request.account)) return coppice::retry_later("deferred by the test");
    change().outcomes.push_back({r.request.number, r.request.request,
                                 r.outcome ? r.outcome->text : r.outcome.error().message()});
    return coppice::done{};
  }

 private:
  static bool defers_inbox(std::string_view id) {
    return (id.starts_with("busy") || id.starts_with("declined")) && is_outage();
  }
};

inline void add(coppice::children& top, http::routes& api) {
  const coppice::retry_options patiently{500ms, 3s, 10'000}, twice{10ms, 10ms, 2};
  const auto worker = top.add<cashier>("cashier");
  top.activity<charge>(
      {.id = "charges", .retry = patiently, .attempt_timeout = 10min, .time_to_live = ten_years},
      worker);
  top.activity<charge>({.id = "brief-charges", .retry = twice, .time_to_live = ten_years}, worker);
  const auto orders = top.keyed<account>({.id = "orders", .inbox = {.retry = patiently}});
  api.post<pay>("/api/orders/{id}/payments", orders);
  api.get<get_account>("/api/orders/{id}", orders);
}

}  // namespace upgrade::workflow
