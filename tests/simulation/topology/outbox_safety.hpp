// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "history.hpp"
#include "plan.hpp"

#include <map>
#include <set>
#include <utility>

namespace topology {

/// Compares a history with the guarantees of outboxes, topics and idempotency keys. Duplicates in
/// the chain are left to `safety_checker`, and actors check their own reminders.
class outbox_safety_checker {
 public:
  outbox_safety_checker(const plan& p, const history& seen)
      : plan_(p), seen_(seen), found_(seen.seen_by_actors) {}

  /// `complete`: the queues have drained and all durable state has been read.
  violations check(bool complete) {
    check_replies();
    if (!complete) return found_;
    check_arrivals();
    check_order();
    check_subscriptions();
    check_subscription_order();
    return found_;
  }

 private:
  /// A message and its `forward`.
  using publication = std::pair<std::size_t, std::size_t>;

  void report(violation_kind kind, std::size_t message, const std::string& text) {
    found_.push_back({kind, '#' + std::to_string(message) + ' ' + text});
  }

  /// A delivery arrives if and only if its turn was committed.
  void check_arrivals() {
    std::set<std::size_t> executed, applied;
    for (const execution& e : seen_.executions) {
      executed.insert(e.delivery);
      if (e.applied || e.erased) applied.insert(e.delivery);
    }
    for (std::size_t i = 0; i < seen_.deliveries.size(); ++i) {
      const delivery_record& d = seen_.deliveries[i];
      const bool is_committed = seen_.executions[d.execution].applied;
      const std::string from = "from execution " + std::to_string(d.execution);
      if (is_committed && !applied.contains(i + 1))
        report(violation_kind::lost, d.message, from + " was never applied");
      if (!is_committed && executed.contains(i + 1))
        report(violation_kind::uncommitted_delivery, d.message, from + " has arrived");
    }
  }

  /// An actor's committed turns run one after the other, so `deliveries` is in the sender's order.
  void check_order() {
    std::set<std::size_t> dead = seen_.late_letters, placed{0};
    for (const dead_letter_record& letter : seen_.dead_letters) dead.insert(letter.message);
    std::map<std::string, std::size_t> last;
    for (const execution& e : seen_.executions) {
      if (!(e.applied || e.erased) || !placed.insert(e.delivery).second) continue;
      const std::string& pair = seen_.deliveries[e.delivery - 1].pair;
      if (!e.applied || pair.empty() || dead.contains(e.message)) continue;
      if (const std::size_t before = std::exchange(last[pair], e.delivery); before > e.delivery)
        report(violation_kind::reordered, e.message,
               "from " + pair + " was applied after #" +
                   std::to_string(seen_.deliveries[before - 1].message));
    }
  }

  /// What has reached the first handler behind the topic.
  std::set<publication> published() const {
    std::size_t at = 0;
    while (plan_.stages[at].kind != part::topic) ++at;
    while (!plan_.stages[at].has_handler()) ++at;
    std::set<publication> all;
    for (const execution& e : seen_.executions) {
      const bool is_internal = e.forward != 0 && seen_.executions[e.forward - 1].stage == at;
      if (e.stage == at && !is_internal) all.insert({e.message, e.forward});
    }
    return all;
  }

  /// Every subscription gets the same messages, each once.
  void check_subscriptions() {
    for (const auto& [id, received] : seen_.received) {
      std::set<publication> missing = published(), applied;
      for (const auto& [message, forward] : received) {
        if (!applied.insert({message, forward}).second)
          report(violation_kind::duplicate, message, "was applied again behind " + id);
        else if (missing.erase({message, forward}) == 0)
          report(violation_kind::lost, message, "has reached " + id + ", but not the chain");
      }
      for (const publication& x : missing)
        report(violation_kind::lost, x.first, "has not reached " + id);
    }
  }

  /// The further subscriptions have no dead letters, so they agree on the order of each key.
  void check_subscription_order() {
    if (plan_.keys == 0) return;
    std::map<std::string, std::vector<publication>> first;
    for (const auto& [id, received] : seen_.received) {
      std::map<std::string, std::vector<publication>> by_key;
      for (const auto& [message, forward] : received)
        by_key[seen_.requests[message].key].emplace_back(message, forward);
      for (const auto& [key, sequence] : by_key)
        if (first.try_emplace(key, sequence).first->second != sequence)
          found_.push_back({violation_kind::reordered,
                            id + " has applied key " + key + " unlike another subscription"});
    }
  }

  /// The replies that come from a handler are all the same. A handler's `fail` is final.
  void check_replies() {
    for (std::size_t id = 0; id < seen_.requests.size(); ++id) {
      std::set<std::string> outcomes;
      for (const result<executed>& reply : seen_.requests[id].replies) {
        if (reply) outcomes.insert("execution " + std::to_string(reply->execution));
        else if (reply.error().code() == errc::failed) outcomes.insert("a failure");
      }
      if (outcomes.size() > 1)
        report(violation_kind::different_reply, id,
               "was answered with " + *outcomes.begin() + " and with " + *outcomes.rbegin());
    }
  }

  const plan& plan_;
  const history& seen_;
  violations found_;
};

}  // namespace topology
