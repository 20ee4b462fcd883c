// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deployment.hpp"
#include "shard_rows.hpp"
#include "stored_rows.hpp"

#include <set>

namespace topology {

/// Checks that a healed deployment recovers. On the way it completes the history with the dead
/// letters, which it retries, and with the state of the durable actors.
class liveness_checker {
 public:
  explicit liveness_checker(deployment& target)
      : target_(target), plan_(target.shared.planned), seen_(target.shared.seen) {}

  /// If this finds a violation, the history may lack messages that were applied.
  violations check() {
    target_.run.note("all faults have healed");
    if (!target_.nodes.start_all())
      return {{violation_kind::unreachable, "the nodes do not reconnect"}};
    settle_clocks();
    eventually(violation_kind::in_flight, 1min, [this] { return unanswered_request(); });
    eventually(violation_kind::unreachable, 1min, [this] { return unreachable_partition(); });
    if (found_.empty()) drain_queues();  // before any request activates a sender again
    target_.shared.misbehaving = false;
    if (found_.empty() && letters_that_fill_a_queue() > 0) retry_dead_letters();
    for (std::size_t node = 0; node < plan_.nodes && found_.empty(); ++node)
      eventually(violation_kind::unreachable, backlog_time(),
                 [&] { return refused_message(node); });
    finish_all_work();
    if (found_.empty() && plan_.may_refuse_deliveries()) {
      target_.run.advance(2s);  // the nodes' estimates of the backlogs catch up
      eventually(violation_kind::needless_refusal, 0ms, [this] { return needless_refusal(); });
      finish_all_work();
    }
    if (found_.empty() && !pending_reminder_.empty())
      found_.push_back({violation_kind::lost, pending_reminder_});
    eventually(violation_kind::unreachable, 1min, [this] { return unreadable_subscriber(); });
    if (found_.empty())
      eventually(violation_kind::wrong_rows, 1min, [this] { return unindexed_key(); });
    if (found_.empty())
      eventually(violation_kind::stranded_row, 1min,
                 [this] { return any_note(target_.nodes.store); });
    return found_;
  }

 private:
  using verb = detail::queue_call::verb;
  /// Says what is still wrong; empty if nothing is.
  using problem = std::string;

  /// Several times what the slowest consumer and the retry delays of a plan need.
  milliseconds backlog_time() const {
    return (plan_.small_limits && plan_.option_rarity == 0 ? 7min : 30min) + plan_.longest_reminder;
  }

  /// A reminder is due by the clock that has set it, so the others must catch up with that one.
  /// Nothing else may depend on clocks that agree, or that never go back.
  void settle_clocks() {
    if (plan_.clock_skew <= 2s) return;
    if (plan_.uses_reminders()) target_.nodes.synchronise_clocks(plan_.clock_skew);
    else if (target_.run.any(2) == 0) target_.nodes.synchronise_clocks(0ms);
  }

  void eventually(violation_kind kind, milliseconds limit, const std::function<problem()>& probe) {
    const auto deadline = target_.run.now() + limit;
    for (milliseconds interval = 200ms;; interval += interval / 2) {
      problem wrong = probe();
      if (wrong.empty()) return;
      if (target_.run.now() >= deadline) return found_.push_back({kind, std::move(wrong)});
      target_.run.advance(interval);
    }
  }

  std::string where(std::size_t node, std::size_t i) const {
    return plan_.stages[i].id + " from " + node_name(node) + ": ";
  }
  detail::queue_report ask_queue(std::size_t node, const queue_info& q, verb what,
                                 std::uint64_t letter = 0) {
    return target_.nodes.ask_queue(node, q.id, what, letter);
  }

  problem unanswered_request() {
    for (std::size_t node = 0; node < plan_.nodes; ++node) {
      const std::string alive = target_.producer_on(node);
      for (const request_record& r : seen_.requests)
        if (!r.acknowledged && !r.failure && r.producer == alive)
          return "a request of " + alive + " has outlived its deadline";
    }
    return {};
  }

  problem unreachable_partition() {
    for (const queue_info& q : queues_)
      for (std::size_t node = q.first_node; node < plan_.nodes && rows_.exists(q); ++node)
        if (const auto missing = detail::queue_lanes - ask_queue(node, q, verb::look).lanes)
          return q.id + " from " + node_name(node) + ": " + std::to_string(missing) +
                 " partition(s) do not reply";
    return {};
  }

  problem refused_message(std::size_t node) {
    target_.send_from(node, 10s);
    const request_record& r = seen_.requests.back();
    target_.run.advance_until([&] { return r.acknowledged || r.failure; }, 11s);
    if (r.acknowledged) return {};
    return where(node, 0) + (r.failure ? r.failure->message() : "no reply");
  }

  problem needless_refusal() {
    for (std::size_t node = 0; node < plan_.nodes; ++node)
      if (problem why = refused_message(node); why.find("the backlog of") != std::string::npos)
        return why;
    return {};
  }

  /// The most messages that can wait behind the poison message, with its sender and receiver.
  std::uint64_t blocked_by_poison(const queue_info& q) const {
    if (!plan_.handlers.has_poison || !target_.shared.misbehaving ||
        q.receiver != plan_.stages.back().id)
      return 0;
    std::set<std::string> pairs;
    std::uint64_t blocked = 0;
    for (const delivery_record& d : seen_.deliveries) {
      if (d.stage + 1 < plan_.stages.size()) continue;
      if (d.message == poison_message) pairs.insert(d.pair);
      blocked += pairs.contains(d.pair);
    }
    return blocked;
  }

  /// Adds the queue's dead letters to `dead` once it is empty.
  problem backlog_in(const queue_info& q, std::uint64_t& dead) {
    if (problem row = rows_.stranded_row(); !row.empty()) {
      found_.push_back({violation_kind::stranded_row, std::move(row)});
      return {};
    }
    if (problem row = rows_.any_row_for(q.receiver); !row.empty()) return row;
    if (!rows_.exists(q) || (q.is_stuck && target_.shared.misbehaving)) return {};
    if (const auto topic = target_.nodes.topics.find(q.id);
        topic != target_.nodes.topics.end() && topic->second.lag() > 0)
      return q.id + ": the broker has a lag of " + std::to_string(topic->second.lag());
    const auto r = ask_queue(q.first_node, q, verb::look);
    if (r.lanes < detail::queue_lanes) return q.id + ": some partitions do not reply";
    if (r.waiting + r.in_hand > blocked_by_poison(q))
      return q.id + ": " + std::to_string(r.waiting) + " waiting, " + std::to_string(r.in_hand) +
             " in flight";
    dead += r.dead;
    return {};
  }

  /// Concurrent relays wait for each other in a slow stage behind them, so every attempt can time
  /// out. Only a durable relay recognises the retry, so no other one is then promised progress.
  bool has_relay_that_always_times_out() const {
    constexpr int conclusive = 100;
    for (const auto& [at, timeouts] : target_.shared.timeouts_in_a_row) {
      const stage& s = plan_.stages[at];
      if (timeouts < conclusive || s.is_durable() || at + 1 == plan_.stages.size()) continue;
      target_.run.note(s.id + ": " + std::to_string(timeouts) + " calls in a row have timed out");
      return true;
    }
    return false;
  }

  /// Such a queue blocks its senders until an operator retries the letters. 0: there is none.
  std::uint64_t letters_that_fill_a_queue() {
    for (const queue_info& q : queues_) {
      if (q.most >= queue_options{}.capacity || !rows_.exists(q)) continue;
      if (const auto r = ask_queue(q.first_node, q, verb::look); r.dead >= q.most) return r.dead;
    }
    return 0;
  }

  /// If the last stage is too slow for the attempt timeout, the queue must drain once it is fast.
  void drain(const queue_info& q, std::uint64_t& dead) {
    eventually(violation_kind::backlog, backlog_time(), [&] {
      const problem backlog = backlog_in(q, dead);
      const std::uint64_t letters = backlog.empty() ? 0 : letters_that_fill_a_queue();
      dead += letters;
      return letters > 0 ? problem{} : backlog;
    });
    if (found_.empty() || found_.back().kind != violation_kind::backlog ||
        target_.shared.skips_work || !has_relay_that_always_times_out())
      return;
    found_.pop_back();
    target_.shared.skips_work = true;
    drain(q, dead);
  }

  /// Returns the number of dead letters. Messages and reminders that a stage sends to itself return
  /// to a queue that was empty before, so the last pass must see no handler run.
  std::uint64_t drain_queues() {
    for (;;) {
      const std::size_t before = seen_.activity();
      std::uint64_t dead = 0;
      for (const queue_info& q : queues_)
        if (found_.empty()) drain(q, dead);
      const bool is_blocked = plan_.handlers.has_poison && target_.shared.misbehaving;
      if (!plan_.uses_outbox() || is_blocked || !found_.empty() || seen_.activity() == before)
        return dead;
    }
  }

  /// Retries letters one by one, so that none leaves unrecorded. Behind a slow relay a retried
  /// message can time out again, so this takes several rounds.
  void retry_dead_letters() {
    constexpr int most_rounds = 100;
    for (int round = 0; drain_queues() > 0 && found_.empty(); ++round) {
      if (round == most_rounds)
        return found_.push_back({violation_kind::backlog, "retried dead letters keep returning"});
      if (round == 0) target_.run.advance(plan_.dead_letter_age);
      for (const queue_info& q : queues_)
        for (const auto& listed : ask_queue(q.first_node, q, verb::letters).letters)
          for (const auto& letter :
               ask_queue(q.first_node, q, verb::letter, listed.number).letters) {
            seen_.dead_letters.push_back({q.id, q.attempts, message_in(letter.event), letter});
            target_.run.note(label_of(message_in(letter.event)) + ": retrying the dead letter");
            ask_queue(q.first_node, q, verb::retry, letter.number);
            if (round > 0) target_.run.advance(plan_.handlers.work);
          }
    }
  }

  /// Waits until nothing is in flight, and reads the durable state. A request that has timed out
  /// may still add to an outbox meanwhile.
  void finish_all_work() {
    for (bool again = true; again;) {
      if (found_.empty()) retry_dead_letters();
      const std::size_t before = seen_.activity();
      const milliseconds limit = found_.empty() ? backlog_time() : 0ms;
      eventually(violation_kind::in_flight, limit, [this] { return busy_group(); });
      eventually(violation_kind::unreachable, 1min, [this] { return unreadable_key(); });
      again = found_.empty() && plan_.uses_outbox() &&
              (seen_.activity() != before || !rows_.any_row_for({}).empty());
    }
  }

  detail::cell* group_of(std::size_t node, std::size_t i) const {
    if (plan_.stages[i].broker_partitions > 0)  // its ref leads to the bridge
      return detail::queue_registry::of(detail::core_of(target_.run[node].system()))
          .find(plan_.stages[i].id)
          .get();
    const inlet& at = target_.processes[node].stages[i];
    return plan_.keys > 0 ? detail_ref::get(at.keyed) : detail_ref::get(at.keyless);
  }

  problem busy_group() {
    for (std::size_t i = 0; i < plan_.stages.size(); ++i)
      for (std::size_t node = 0; node < plan_.nodes && plan_.stages[i].is_group(); ++node) {
        const auto group = detail_ref::make<ref<detail::get_group_state>>(group_of(node, i));
        const auto s = target_.nodes.ask(node, group, detail::get_group_state{});
        if (!s) return where(node, i) + s.error().message();
        if (s->in_hand + s->elsewhere + s->waiting > 0)
          return where(node, i) + std::to_string(s->in_hand) + " local, " +
                 std::to_string(s->elsewhere) + " forwarded, " + std::to_string(s->waiting) +
                 " waiting";
      }
    return {};
  }

  problem unreadable_key() {
    pending_reminder_.clear();
    for (std::size_t i = 0; i < plan_.stages.size(); ++i) {
      if (!plan_.stages[i].has_handler()) continue;
      const std::size_t keys = plan_.stages[i].is_keyed() ? plan_.keys : 1;
      for (std::size_t key = 0; key < keys; ++key)
        for (std::size_t node = 0; node < plan_.nodes; ++node) {
          const read_state read{std::to_string(key)};
          const auto state = target_.nodes.ask(node, target_.processes[node].stages[i].state, read);
          if (!state)
            return where(node, i) + "key " + read.account + ": " + state.error().message();
          for (const std::size_t id : state->executions) seen_.executions[id].applied = true;
          for (const auto& [name, reminder] : state->reminders)
            pending_reminder_ = where(node, i) + "the reminder '" + name + "' never fired";
        }
    }
    return {};
  }

  problem unindexed_key() {
    for (std::size_t i = 0; i < plan_.stages.size(); ++i)
      for (std::size_t node = 0; node < plan_.nodes; ++node) {
        const inlet at = target_.processes[node].stages[i];
        if (!at.by_count) continue;
        const auto state = target_.nodes.ask(node, at.state, read_state{"0"});
        if (!state) return where(node, i) + state.error().message();
        const auto page = target_.nodes.ask(node, at.by_count, find_keys{{state->indexed}});
        if (!page) return where(node, i) + page.error().message();
        if (state->indexed > 0 && std::ranges::count(page->keys, "0") != 1)
          return where(node, i) + "the index lacks key 0";
      }
    return {};
  }

  problem unreadable_subscriber() {
    const std::size_t node = plan_.nodes - 1;
    for (const inlet& at : target_.processes[node].stages)
      for (std::size_t i = 0; i < at.subscribers.size(); ++i) {
        const std::string& id = plan_.subscriptions[i].queue.id;
        const auto state = target_.nodes.ask(node, at.subscribers[i], read_state{});
        if (!state) return id + ": " + state.error().message();
        seen_.received[id] = state->received;
      }
    return {};
  }

  deployment& target_;
  const plan& plan_;
  history& seen_;
  const std::vector<queue_info> queues_ = queues_in(plan_);
  stored_rows rows_{target_, queues_};
  problem pending_reminder_;  ///< from the last reading of the durable state
  violations found_;
};

}  // namespace topology
