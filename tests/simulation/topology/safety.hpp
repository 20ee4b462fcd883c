// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "history.hpp"
#include "plan.hpp"

#include <map>
#include <set>
#include <tuple>

namespace topology {

/// Compares a history with the guarantees of the plan's topology.
class safety_checker {
 public:
  safety_checker(const plan& p, const history& seen) : plan_(p), seen_(seen) {
    for (const dead_letter_record& dead : seen.dead_letters) dead_.insert(dead.message);
    dead_.insert_range(seen.late_letters);
  }

  /// `complete`: the queues have drained and all durable state has been read.
  violations check(bool complete) {
    if (complete) {
      check_losses();
      check_order();
    }
    check_repeats();
    check_refusals();
    check_dead_letters();
    check_deaths();
    return found_;
  }

 private:
  void report(violation_kind kind, std::size_t message, const std::string& text) {
    const char* const note = dead_.contains(message) ? " (a retried dead letter) " : " ";
    found_.push_back({kind, '#' + std::to_string(message) + note + text});
  }
  bool in_consumer(const execution& e) const { return e.stage + 1 == plan_.stages.size(); }

  /// Whether a queue lies between this stage and the relay or producer before it.
  bool is_fed_by_queue(std::size_t i) const {
    for (; i > 0 && !plan_.stages[i - 1].has_handler(); --i)
      if (plan_.stages[i - 1].has_queue()) return true;
    return false;
  }

  /// A queue or an outbox may publish a message twice, and the copies have different offsets.
  bool is_fed_by_republisher(std::size_t i) const {
    for (; i > 0 && !plan_.stages[i - 1].has_handler(); --i)
      if (plan_.stages[i - 1].broker_partitions > 0 &&
          (is_fed_by_queue(i - 1) || (i > 1 && plan_.stages[i - 2].delivers())))
        return true;
    return false;
  }

  void check_losses() {
    std::set<std::size_t> applied;
    for (const execution& e : seen_.executions)
      if (in_consumer(e) && (e.applied || e.erased)) applied.insert(e.message);
    for (std::size_t id = 0; id < seen_.requests.size(); ++id)
      if (seen_.requests[id].acknowledged && !applied.contains(id))
        report(violation_kind::lost, id, "was acknowledged but never applied");
  }

  /// A message may be applied twice only after a failure: by a plain actor behind a queue, or if it
  /// was published twice.
  void check_repeats() {
    const auto is_clock_step = [](const fault& f) { return f.kind == fault_kind::clock_step; };
    const bool flawless = std::ranges::all_of(plan_.faults, is_clock_step) &&
                          seen_.handlers_healthy && !plan_.may_refuse_deliveries();
    std::set<std::tuple<std::size_t, std::size_t, std::size_t>> executed, applied;
    for (const execution& e : seen_.executions) {
      const stage& s = plan_.stages[e.stage];
      const std::tuple request{e.stage, e.message, e.forward};
      if (flawless && !executed.insert(request).second)
        report(violation_kind::needless_execution, e.message, "ran again in " + s.id);
      const bool once =
          (s.is_durable() && !is_fed_by_republisher(e.stage)) || !is_fed_by_queue(e.stage);
      if (once && e.applied && !applied.insert(request).second)
        report(violation_kind::duplicate, e.message, "was applied again by " + s.id);
    }
  }

  void check_refusals() {
    if (plan_.repeats_requests) return;  // another attempt may have been applied
    for (const execution& e : seen_.executions) {
      const auto& failure = seen_.requests[e.message].failure;
      if (e.applied && e.forward == 0 && failure && failure->not_executed())
        report(violation_kind::executed_but_refused, e.message,
               "was applied by " + plan_.stages[e.stage].id + " despite " + failure->message());
    }
  }

  /// Two acknowledged messages with one key are first applied in order if the second was sent after
  /// the ack of the first, or if one producer sent both directly to a queue or a durable consumer.
  /// A dead letter or a deferred request gives up its position, and reminders fire in any order.
  void check_order() {
    if (plan_.keys == 0 || plan_.uses(hand_off::reminder)) return;
    const stage& entry = plan_.stages.front();
    const bool pipelined =
        !plan_.repeats_requests &&
        (entry.has_queue() || entry.delivers() || (entry.is_durable() && plan_.stages.size() == 1));
    std::set<std::size_t> skipped = dead_;
    std::map<std::string, std::vector<std::size_t>> applied;
    for (const execution& e : seen_.executions) {
      const request_record& request = seen_.requests[e.message];
      if (!in_consumer(e) || !request.acknowledged || !(e.applied || e.erased)) continue;
      if (plan_.is_deferred(e.message)) continue;
      // After an erase without a receipt, the position of the first application is unknown.
      if (!skipped.insert(e.message).second || !e.applied) continue;
      for (const std::size_t other : applied[request.key]) {
        const bool same_producer = seen_.requests[other].producer == request.producer;
        if (other >= request.sent_before_ack || (pipelined && same_producer && other > e.message))
          report(violation_kind::reordered, e.message,
                 "was applied after #" + std::to_string(other));
      }
      applied[request.key].push_back(e.message);
    }
  }

  /// No run is long enough for a message to wait for an hour, unless a clock is wrong.
  bool may_expire(const std::string& queue, const detail::queue_letter& letter) const {
    return std::ranges::any_of(plan_.stages, [&](const stage& s) {
      return s.queue.id == queue && letter.died - letter.put >= s.queue.time_to_live.count() &&
             (s.queue.time_to_live < 1h || !plan_.is_one_clock_ahead);
    });
  }

  /// Without batches the store takes 4 ms for each request. When the partitions of a topic and its
  /// subscriptions move, one commit can then wait for over a second.
  bool is_store_slow() const {
    return plan_.has_slow_store() ||
           (!plan_.batching && !plan_.subscriptions.empty() && !plan_.faults.empty());
  }

  /// A dead letter has used up its attempts after real failures, is a suspected poison message, or
  /// has outlived its time to live.
  void check_dead_letters() {
    const bool abrupt = plan_.has_abrupt_faults();
    for (const auto& [queue, allowed_attempts, message, letter] : seen_.dead_letters) {
      const auto code = static_cast<errc>(letter.causes.back().code);
      if (code == errc::quarantined && message == poison_message) continue;
      const bool may_fail =
          abrupt || !seen_.handlers_healthy ||
          (code == errc::timeout && is_store_slow() && plan_.shortest_timeout() <= 1s);
      if (may_fail && letter.tries >= allowed_attempts) continue;
      if (abrupt && code == errc::crashed) continue;
      if (code == errc::expired && may_expire(queue, letter)) continue;
      report(violation_kind::needless_dead_letter, message,
             "in " + queue + " after " + std::to_string(letter.tries) +
                 " attempt(s): " + std::string{name(code)} + ": " + letter.causes.back().why);
    }
  }

  /// Another abrupt fault can keep a report from the peers, and each machine may then crash twice.
  void check_deaths() {
    const std::size_t allowed = plan_.has_abrupt_faults() ? 2 * (plan_.nodes + 1) : 2;
    for (const auto& [payload, processes] : seen_.deaths)
      if (processes.size() > allowed)
        report(violation_kind::needless_death, poison_message,
               "has crashed " + std::to_string(processes.size()) + " processes");
  }

  const plan& plan_;
  const history& seen_;
  std::set<std::size_t> dead_;
  violations found_;
};

}  // namespace topology
