// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service_ledger.hpp"

namespace generated {

/// Chooses what messages do, and keeps that work within the rules of a hand-over.
///
/// An actor that has to go loses its slots, its continuations and its children's work. Each actor
/// must therefore be able to become idle well within its `shutdown` time. It has at most three
/// unfinished messages that cause work, and rests after each piece of long work.
class workload {
 public:
  static constexpr millis longest_timer = 3s;

  workload(const service_plan& plan, const ledger& record, random_source& random)
      : plan_(plan), record_(record), random_(random) {}

  /// A message without work, for a random key of that group.
  message empty_message(std::size_t sender, std::size_t group) {
    return vary({.sender = sender,
                 .group = group,
                 .key = 'k' + std::to_string(random_.below(plan_.groups[group].keys))});
  }
  /// Chooses the event again, and whether the sender waits for a reply.
  message vary(message x) {
    const group_plan& to = plan_.groups[x.group];
    x.is_request = random_.one_in(2);
    x.as = form::work;
    if (to.queue != queueing::none) return x;
    if (!to.is_durable() && random_.one_in(4)) x.as = form::deferrable;
    else if (!x.is_request && !random_.one_in(4)) x.as = form::note;
    return x;
  }
  /// Gives work to a message that the ledger will get next, unless its receiver has enough.
  message with_work(message x, millis now) {
    load& of_key = loads_[{x.group, x.key}];
    std::erase_if(of_key.open, [&](std::size_t each) { return is_over(each, now); });
    if (of_key.open.size() >= 3 || random_.one_in(4)) return x;
    const std::size_t number = record_.messages().size();
    of_key.open.push_back(number);
    const group_plan& to = plan_.groups[x.group];
    // All keys of a queue can share one replica.
    load& shared = to.queue == queueing::none ? of_key : loads_[{x.group, ""}];
    if (random_.one_in(4) && has_rested(shared, now)) {
      shared.long_work = number;
      x.does = long_action(to, x);
      x.takes = 100ms + random_.up_to(to.queue == queueing::none ? 1'100ms : 2'900ms);
    } else {
      x.does = short_action(to, x);
      x.takes = 1ms + random_.up_to(random_.one_in(5) ? 150ms : 20ms);
    }
    if (x.does == action::sets_timer) x.takes = random_.up_to(longest_timer);
    if (needs_slot(x.does, to)) x.as = form::poll;
    return x;
  }

 private:
  struct load {
    std::vector<std::size_t> open;
    std::optional<std::size_t> long_work;
  };

  /// The output of a durable turn that was not committed is never delivered.
  bool is_over(std::size_t number, millis now) const {
    const message& x = record_[number];
    return x.completed || (!x.is_due && !x.delivered && now > x.sent + 5s);
  }
  bool has_rested(const load& of, millis now) const {
    if (!of.long_work) return true;
    const message& last = record_[*of.long_work];
    return is_over(last.number, now) && now > last.completed.value_or(0ms) + last.takes + 1s;
  }
  static bool needs_slot(action does, const group_plan& to) {
    if (does == action::continues_after_reply)
      return !to.is_durable() && to.queue == queueing::none;
    return does == action::keeps_slot_until_timer || does == action::keeps_slot_until_message ||
           does == action::delegates_to_child;
  }
  action long_action(const group_plan& to, const message& x) {
    if (to.is_durable() || to.queue != queueing::none) return action::takes_time;
    std::vector all{action::takes_time, action::sends_to_child, action::postpones_until_timer};
    if (x.is_request) all.push_back(action::keeps_slot_until_timer);
    // A later message cannot address one replica.
    if (to.of != kind::replicas) {
      all.push_back(action::postpones_until_message);
      if (x.is_request) all.push_back(action::keeps_slot_until_message);
    }
    return random_.among(all);
  }
  action short_action(const group_plan& to, const message& x) {
    std::vector all{action::takes_time, action::takes_time, action::sets_timer};
    if (!to.is_durable()) all.insert(all.end(), {action::sends_to_child, action::awaits_child});
    if (!to.is_durable() && to.queue == queueing::none) all.push_back(action::delegates_to_child);
    if (x.depth < 2 && x.group > 0)
      all.insert(all.end(), {action::awaits_reply, action::continues_after_reply});
    if (x.depth < 2 && (x.group > 0 || to.of != kind::replicas)) {
      all.insert(all.end(), {action::sends, action::sends});
      if (x.depth == 0) all.push_back(action::starts_ticking);
    }
    return random_.among(all);
  }

  const service_plan& plan_;
  const ledger& record_;
  random_source& random_;
  std::map<std::pair<std::size_t, std::string>, load> loads_;
};

}  // namespace generated
