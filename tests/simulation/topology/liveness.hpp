// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deployment.hpp"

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
    if (!target_.start_all()) return {{violation_kind::unreachable, "the nodes do not reconnect"}};
    eventually(violation_kind::in_flight, 1min, [this] { return unanswered_request(); });
    eventually(violation_kind::unreachable, 1min, [this] { return unreachable_partition(); });
    if (found_.empty()) drain_queues();
    target_.shared.misbehaving = false;
    for (std::size_t node = 0; node < plan_.nodes && found_.empty(); ++node)
      eventually(violation_kind::unreachable, backlog_time(),
                 [&] { return refused_message(node); });
    if (found_.empty()) retry_dead_letters();
    const milliseconds limit = found_.empty() ? backlog_time() : 0ms;
    eventually(violation_kind::in_flight, limit, [this] { return busy_group(); });
    eventually(violation_kind::unreachable, 1min, [this] { return unreadable_key(); });
    return found_;
  }

 private:
  using verb = detail::queue_call::verb;
  /// Says what is still wrong; empty if nothing is.
  using problem = std::string;

  /// Several times what the slowest consumer and the retry delays of a plan need.
  milliseconds backlog_time() const { return plan_.small_limits ? 7min : 30min; }

  void eventually(violation_kind kind, milliseconds limit, const std::function<problem()>& probe) {
    const auto deadline = target_.run.now() + limit;
    for (milliseconds interval = 200ms;; interval += interval / 2) {
      problem wrong = probe();
      if (wrong.empty()) return;
      if (target_.run.now() >= deadline) return found_.push_back({kind, std::move(wrong)});
      target_.run.advance(interval);
    }
  }

  std::vector<std::size_t> queues() const {
    std::vector<std::size_t> all;
    for (std::size_t i = 0; i < plan_.stages.size(); ++i)
      if (plan_.stages[i].kind == part::queue) all.push_back(i);
    return all;
  }
  std::string where(std::size_t node, std::size_t i) const {
    return plan_.stages[i].id + " from " + node_name(node) + ": ";
  }
  detail::queue_report ask_queue(std::size_t node, std::size_t i, verb what,
                                 std::uint64_t letter = 0) {
    const auto report = target_.ask(node, target_.processes[node].office,
                                    queue_question{plan_.stages[i].id, what, letter, 5s});
    return report ? *report : detail::queue_report{};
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
    for (const std::size_t i : queues())
      for (std::size_t node = 0; node < plan_.nodes; ++node)
        if (const auto missing = detail::queue_lanes - ask_queue(node, i, verb::look).lanes)
          return where(node, i) + std::to_string(missing) + " partition(s) do not reply";
    return {};
  }

  problem refused_message(std::size_t node) {
    target_.send_from(node, 10s);
    const request_record& r = seen_.requests.back();
    target_.run.advance_until([&] { return r.acknowledged || r.failure; }, 11s);
    if (r.acknowledged) return {};
    return where(node, 0) + (r.failure ? r.failure->message() : "no reply");
  }

  /// Returns the number of dead letters.
  std::uint64_t drain_queues() {
    std::uint64_t dead = 0;
    for (const std::size_t i : queues())
      eventually(violation_kind::backlog, backlog_time(), [&]() -> problem {
        const auto r = ask_queue(0, i, verb::look);
        if (r.lanes < detail::queue_lanes) return where(0, i) + "some partitions do not reply";
        if (r.waiting + r.in_hand > 0)
          return where(0, i) + std::to_string(r.waiting) + " waiting, " +
                 std::to_string(r.in_hand) + " in flight";
        dead += r.dead;
        return {};
      });
    return dead;
  }

  /// Retries letters one by one, so that none leaves unrecorded. Behind a slow relay a retried
  /// message can time out again, so this takes several rounds.
  void retry_dead_letters() {
    constexpr int most_rounds = 100;
    for (int round = 0; drain_queues() > 0 && found_.empty(); ++round) {
      if (round == most_rounds)
        return found_.push_back({violation_kind::backlog, "retried dead letters keep returning"});
      if (round == 0) target_.run.advance(plan_.dead_letter_age);
      for (const std::size_t i : queues())
        for (const auto& listed : ask_queue(0, i, verb::letters).letters)
          for (const auto& letter : ask_queue(0, i, verb::letter, listed.number).letters) {
            seen_.dead_letters.push_back({i, message_in(letter.event), letter});
            target_.run.note(label_of(message_in(letter.event)) + ": retrying the dead letter");
            ask_queue(0, i, verb::retry, letter.number);
            if (round > 0) target_.run.advance(plan_.handlers.work);
          }
    }
  }

  problem busy_group() {
    for (std::size_t i = 0; i < plan_.stages.size(); ++i)
      for (std::size_t node = 0; node < plan_.nodes && plan_.stages[i].is_group(); ++node) {
        const inlet& at = target_.processes[node].stages[i];
        const auto group = detail_ref::make<ref<detail::get_group_state>>(
            plan_.keys > 0 ? detail_ref::get(at.keyed) : detail_ref::get(at.keyless));
        const auto s = target_.ask(node, group, detail::get_group_state{});
        if (!s) return where(node, i) + s.error().message();
        if (s->in_hand + s->elsewhere + s->waiting > 0)
          return where(node, i) + std::to_string(s->in_hand) + " local, " +
                 std::to_string(s->elsewhere) + " forwarded, " + std::to_string(s->waiting) +
                 " waiting";
      }
    return {};
  }

  problem unreadable_key() {
    for (std::size_t i = 0; i < plan_.stages.size(); ++i) {
      if (!plan_.stages[i].has_handler()) continue;
      const std::size_t keys = plan_.stages[i].is_keyed() ? plan_.keys : 1;
      for (std::size_t key = 0; key < keys; ++key)
        for (std::size_t node = 0; node < plan_.nodes; ++node) {
          const read_state read{std::to_string(key)};
          const auto state = target_.ask(node, target_.processes[node].stages[i].state, read);
          if (!state)
            return where(node, i) + "key " + read.account + ": " + state.error().message();
          for (const std::size_t id : state->executions) seen_.executions[id].applied = true;
        }
    }
    return {};
  }

  deployment& target_;
  const plan& plan_;
  history& seen_;
  violations found_;
};

}  // namespace topology
