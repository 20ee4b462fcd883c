// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "plan.hpp"

#include <algorithm>
#include <vector>

namespace topology {

/// Derives a plan from a seed. The plan does not depend on the runtime's scheduling.
class generator : random_source {
 public:
  static plan generate(std::uint64_t seed) { return generator{seed}.plan_; }

 private:
  explicit generator(std::uint64_t seed) : random_source(seed) {
    plan_.seed = seed;
    plan_.nodes = one_in(3) ? 1 : 3;
    plan_.keys = pick({0u, 0u, 1u, 5u, 12u, 24u});
    plan_.small_limits = one_in(2);
    plan_.fast_detection = !one_in(6);
    if (plan_.small_limits) plan_.attempt_timeout = 1s;
    choose_handlers();
    choose_chain();
    choose_faults();
    choose_workload();
    if (one_in(7)) make_backlog();
    else if (one_in(2)) make_outbox();
    if (one_in(2)) move_queues_to_broker();
    choose_clocks(plan_, *this);
    choose_limits(plan_, *this);
    plan_.option_rarity = pick({0u, 0u, 8u, 3u});
    for (stage& s : plan_.stages) choose_options(s);
    if (plan_.stages.back().group.inbox.capacity < inbox_options{}.capacity)
      plan_.handlers.has_poison = false;
    plan_.handlers.segfaults = !plan_.handlers.has_poison && one_in(8);
    choose_shards(plan_, *this);
  }

  milliseconds slow_work() const { return plan_.small_limits ? 150ms : 2'100ms; }

  void choose_handlers() {
    handler_plan& h = plan_.handlers;
    // Exceeding the default attempt timeout takes minutes, which heartbeats make costly.
    const bool may_be_slow = plan_.small_limits || plan_.nodes == 1 || one_in(8);
    h.work = pick({0ms, 0ms, 3ms, 15ms});
    if (may_be_slow && one_in(3)) h.work = slow_work();
    h.erases = one_in(4);
    h.saves = one_in(5);
    if (one_in(2)) return;
    h.fails = one_in(2);
    h.defers = one_in(2);
    h.throws = one_in(2);
    h.overruns = may_be_slow && one_in(2);
  }

  /// A chain is one to three segments. Each is an actor with some queues and guards in front.
  void choose_chain() {
    using enum part;
    const std::vector<part> fronts[] = {{},
                                        {},
                                        {guard},
                                        {queue},
                                        {queue},
                                        {queue},
                                        {queue, queue},
                                        {queue, guard},
                                        {guard, queue},
                                        {queue, guard, queue}};
    for (int segments = pick({1, 1, 1, 1, 1, 2, 2, 3}); segments > 0; --segments) {
      if (plan_.stages.size() < 3)
        for (const part kind : fronts[below(std::size(fronts))]) add_stage(kind);
      add_handler();
    }
  }

  void add_handler() {
    using enum part;
    if (plan_.keys > 0 && one_in(2)) add_stage(pick({keyed, durable_keyed, durable_keyed}));
    else add_stage(pick({plain, replicas, singleton, durable_singleton, durable_singleton}));
  }

  void add_stage(part kind) {
    stage s{kind, name_of(kind) + std::to_string(plan_.stages.size())};
    s.group.id = s.group.child.id = s.guard.id = s.queue.id = s.id;
    if (kind == part::topic) s.queue.id += "_next";
    s.queue.attempt_timeout = s.group.inbox.attempt_timeout = plan_.attempt_timeout;
    if (kind == part::replicas) s.group.replicas = pick({1u, 3u});
    if (kind == part::plain) {  // otherwise a few exceptions would stop the whole tree
      s.group.child.backoff = {};
      s.group.child.park = true;
    }
    if (plan_.small_limits) shrink_limits(s);
    if (kind == part::topic) add_subscriptions(s.id);
    plan_.stages.push_back(std::move(s));
  }

  void shrink_limits(stage& s) {
    s.group.child.backoff = {1ms, 50ms, 1'000};
    if (one_in(4)) s.group.child.capacity = 4;
    if (s.kind == part::replicas) s.group.max_in_flight = pick({0u, 1u});
    if (s.is_keyed()) {
      s.group.passivate_after = pick({100ms, 2'000ms, 61'000ms});
      if (one_in(3)) s.group.capacity = 3;
    }
    s.guard.max_in_flight = pick({0u, 1u, 4u});
    s.guard.breaker = {50ms, 500ms, 3};
    if (plan_.handlers.overruns) s.guard.attempt_timeout = pick({0ms, 500ms});
    s.queue.max_in_flight = pick({1u, 4u, 16u, 64u});
    s.queue.retry = {20ms, 400ms, pick({1u, 2u, 3u, 1'000u})};
    // `most` also bounds the dead letters, and a deleted one could not be told from a lost message.
    if (s.queue.retry.max_attempts == 1'000) s.queue.capacity = pick({64u, 256u});
  }

  void choose_faults() {
    if (one_in(plan_.nodes == 1 ? 2 : 6)) return;
    const bool only_graceful = one_in(3);
    for (auto count = 1 + below(5); count > 0; --count) add_fault(only_graceful || one_in(5));
  }

  void add_fault(bool graceful) { plan_.faults.push_back(choose_fault(plan_, *this, graceful)); }

  void choose_workload() {
    const std::size_t messages = plan_.handlers.work > 100ms ? 80 : pick({100u, 250u});
    plan_.burst_size = messages / (1 + 2 * plan_.faults.size());
    plan_.burst_duration = pick({10ms, 100ms, 400ms});
    plan_.request_timeout = pick({500ms, 5'000ms, 10'000ms});
    // Long enough for an erased actor to be passivated and for its record to be deleted.
    if (plan_.handlers.erases && (plan_.nodes == 1 || one_in(4))) plan_.dead_letter_age = 130s;
  }

  /// Turns the plan into a backlog in front of a slow, healthy consumer, with at most one graceful
  /// fault. Independent choices would rarely combine all of these.
  void make_backlog() {
    if (!plan_.small_limits && !one_in(4)) plan_.nodes = 1;
    plan_.keys = pick({0u, 60u});
    plan_.handlers = {.work = slow_work()};
    plan_.stages.clear();
    add_stage(part::queue);
    if (one_in(4)) add_stage(part::guard);
    add_handler();
    plan_.faults.clear();
    if (one_in(3)) add_fault(true);
    choose_workload();
  }

  /// Replaces the chain with one that uses outboxes, reminders, a topic or idempotency keys.
  void make_outbox() {
    plan_.stages.clear();
    for (int segments = pick({1, 2, 2, 2, 2, 2, 3, 3}); segments > 0; --segments)
      add_outbox_segment(segments == 1);
    for (stage& s : plan_.stages)
      if (plan_.small_limits) shrink_inbox(s.group.inbox);
    const std::size_t count = plan_.stages.size();
    plan_.handlers.has_poison =
        count > 1 && plan_.stages[count - 2].delivers() &&
        plan_.stages.back().group.inbox.capacity == inbox_options{}.capacity && one_in(2);
    plan_.repeats_requests = plan_.stages[0].is_durable() && (!plan_.uses_outbox() || one_in(3));
    plan_.is_quiet_after_faults = one_in(2);
    // The longest delays lie beyond the time for which a node looks ahead.
    plan_.longest_reminder = pick({50ms, 1'000ms, 12'000ms});
    if (plan_.nodes == 1 && one_in(8)) plan_.longest_reminder = 25min;
    for (fault& f : plan_.faults)
      if (f.kind == fault_kind::power_off && one_in(2)) f.kind = fault_kind::kill_all;
    if (plan_.repeats_requests && !plan_.handlers.erases)  // which would cancel a deferral
      plan_.defers_requests = pick({hand_off::ask, hand_off::own_group, hand_off::reminder});
    plan_.changes_deferred_events = plan_.defers_requests != hand_off::ask && one_in(3);
  }

  void add_outbox_segment(bool is_last) {
    using enum part;
    const std::vector<part> after_deliver[] = {
        {}, {}, {}, {}, {queue}, {topic}, {queue, guard}, {topic, queue}};
    const std::vector<part> after_ask[] = {{},      {},      {},      {},
                                           {guard}, {queue}, {topic}, {queue, topic}};
    const bool is_delivered = !plan_.stages.empty() && plan_.stages.back().delivers();
    const std::vector<part>& front = (is_delivered ? after_deliver : after_ask)[below(8)];
    // Each subscription has 32 partitions, so a second topic would make the run costly.
    for (const part kind : front)
      add_stage(kind == topic && !plan_.subscriptions.empty() ? queue : kind);
    const bool delivers = !is_last && !one_in(8);
    const bool needs_durable = delivers || (front.empty() && (is_delivered || is_last));
    if (!needs_durable) return add_handler();
    add_stage(plan_.keys > 0 && !one_in(4) ? durable_keyed : durable_singleton);
    if (delivers)
      plan_.stages.back().forwards =
          pick({hand_off::deliver, hand_off::deliver, hand_off::own_group, hand_off::reminder,
                hand_off::reminder});
  }

  void shrink_inbox(inbox_options& inbox) {
    inbox.max_in_flight = pick({1u, 8u, 512u});
    inbox.retry = {20ms, 400ms, pick({1u, 3u, 1'000u, 1'000u})};
    if (inbox.retry.max_attempts == 1'000 && one_in(2)) inbox.capacity = 32;
  }

  void add_subscriptions(const std::string& topic) {
    const retry_options retry{500ms, 20s, 1'000};
    subscription_plan troubled{.queue = {.id = topic + "_troubled", .retry = retry}};
    troubled.is_stuck = one_in(2);
    if (!troubled.is_stuck) troubled.work = 40ms;
    if (!troubled.is_stuck && one_in(2)) troubled.queue.capacity = 32;
    plan_.subscriptions = {troubled,
                           {.queue = {.id = topic + "_partial", .retry = retry},
                            .first_node = plan_.nodes == 1 ? 0 : 1 + below(plan_.nodes - 1)}};
  }

  void move_queues_to_broker() {
    for (stage& s : plan_.stages)
      if (s.kind == part::queue && !one_in(4)) s.broker_partitions = pick({1u, 3u, 8u, 40u});
    if (!plan_.uses_broker() || !plan_.has_abrupt_faults()) return;
    using enum fault_kind;
    for (fault& f : plan_.faults)
      if (one_in(3)) f.kind = pick({broker_outage, session_loss, session_loss, lost_commits});
  }

  void choose_options(stage& s) {
    if (s.has_queue()) vary(s.queue, *this, plan_.option_rarity);
    if (s.kind == part::guard) vary(s.guard, *this, plan_.option_rarity);
    else if (s.kind == part::plain) vary(s.group.child, *this, plan_.option_rarity);
    else if (s.kind != part::queue) vary(s.group, *this, plan_.option_rarity);
    if (s.kind != part::plain && s.kind != part::replicas) make_valid_for_keys(s.group);
    if (s.group.max_in_flight == 0) s.group.max_replicas = 0;
    if (s.group.child.backoff == no_backoff) s.group.child.park = false;
    // A message could never be handled if every attempt timed out.
    for (milliseconds* const timeout :
         {&s.queue.attempt_timeout, &s.group.inbox.attempt_timeout, &s.guard.attempt_timeout})
      if (*timeout > 0ms) *timeout = std::max(*timeout, 3 * plan_.handlers.work);
    // A repeat is a new request once a trusted clock says that the key has expired.
    const milliseconds unnoticed = plan_.is_one_clock_ahead ? 0ms : 2 * plan_.clock_skew;
    if (plan_.repeats_requests)
      s.group.idempotency_ttl = std::max(s.group.idempotency_ttl, 1h + unnoticed);
  }

  plan plan_;
};

}  // namespace topology
