// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "collections.hpp"

#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>

namespace topology {

struct wake_up {
  static constexpr std::string_view name = "topology.wake_up";
  std::string label, reminder;
  std::size_t set_by = 0;
  using reply = done;
};

/// A durable relay or consumer. Its state lists the committed executions and the reminders that it
/// expects, so it can tell by itself whether a reminder should have fired.
class durable_handler
    : public handler<durable<stored_state, keyed_message, keyless_message, idempotent_message,
                             deferrable_message, wake_up, read_state>> {
 public:
  using handler::handler;
  static constexpr auto collections = std::tuple{executions_log, latest_executions};

  task<> started() {
    if (auto& kept = options_.shared->kept_refs; kept.contains(options_.machine))
      kept.at(options_.machine).emplace_back(self());
    if (!planned().uses_rows()) co_return;
    auto comparing = rows_.compare(state().executions);
    co_await comparing;
  }
  task<result<done>> on(const keyed_message& m) { return apply(m.body, {}); }
  task<result<done>> on(const keyless_message& m) { return apply(m.body, {}); }
  task<result<executed>> on(const idempotent_message& m) {
    const std::size_t id = seen().executions.size();
    auto applying = apply(m.body, {});
    const auto reply = co_await applying;
    if (!reply) co_return reply.error();
    co_return executed{id};
  }
  task<result<done>> on(const deferrable_message& m) {
    result<done> reply = done{};
    if (defer(m)) co_return reply;
    auto applying = apply(m.body, {});
    reply = co_await applying;
    co_return reply;
  }
  task<result<done>> on(const wake_up& w) {
    result<done> reply = done{};
    if (!is_expected(w)) co_return reply;
    if (const std::optional<payload> body = state().reminders.at(w.reminder).forwards) {
      auto applying = apply(*body, w.reminder);
      reply = co_await applying;
    } else {
      count_firing(w.reminder);
    }
    co_return reply;
  }
  stored_state on(const read_state&) { return state(); }

 private:
  history& seen() const { return options_.shared->seen; }
  const plan& planned() const { return options_.shared->planned; }

  /// `fired`: the reminder that carries the message, if any.
  task<result<done>> apply(payload body, std::string fired) {
    const handler_call call{options_, body};
    if (auto healthy = misbehave(call, body); !healthy) co_return healthy;
    auto processing = process(call);
    auto reply = co_await processing;
    if (!reply) co_return reply;
    if (planned().handlers.erases && call.message % 3 == 0) {
      auto erasing = archive_and_erase(call, fired);
      co_await erasing;
      pass_on(call, body);
      co_return reply;
    }
    stored_state& changed = change();
    if (planned().handlers.saves && call.message % 5 == 0) {
      ++changed.saves;
      auto saved = commit(*this);
      co_await saved;
    }
    changed.executions.push_back(call.id);
    if (planned().uses_rows()) rows_.add_last_execution(changed);
    if (planned().uses_rows() && call.message % 7 == 0) {
      auto comparing = rows_.compare(changed.executions);
      co_await comparing;
    }
    changed.reminders.erase(fired);
    pass_on(call, body);
    co_return reply;
  }

  /// A turn that throws has used its outbox first, and nothing of that may take effect.
  result<done> misbehave(const handler_call& call, const payload& body) {
    try {
      return call.misbehave();
    } catch (const std::runtime_error&) {
      pass_on(call, body);
      throw;
    }
  }

  /// Waits until the state is committed, so that the history can take over what is erased. Erasing
  /// cancels the reminders, so their messages are delivered now.
  task<> archive_and_erase(const handler_call& call, std::string fired) {
    auto saved = commit(*this);
    co_await saved;
    for (const std::size_t id : state().executions) seen().executions[id].applied = true;
    for (const auto& [name, reminder] : state().reminders)
      if (reminder.forwards && name != fired) deliver_onward(call, *reminder.forwards);
    erase();
    call.record().erased = true;
    send(options_.receipts, receipt{call.id});
  }

  // ---- the outbox -------------------------------------------------------------------------------

  static payload forward_of(const handler_call& call, const payload& body) {
    return {body.label, body.is_internal ? body.forward : call.id + 1, 0, true};
  }

  void pass_on(const handler_call& call, const payload& body) {
    const hand_off how = own_stage().forwards;
    if (how == hand_off::ask) return;
    const payload next = forward_of(call, body);
    if (how == hand_off::own_group && !body.is_internal) {
      // Two senders share each receiver, and key 0 delivers to itself.
      const std::string account = seen().requests[call.message].key;
      deliver_to(options_.stage, account.empty() ? "" : std::to_string(std::stoul(account) / 2),
                 call, next);
    } else if (how == hand_off::reminder && !body.is_internal && !call.record().erased) {
      set_reminders(call, next);
    } else {
      deliver_onward(call, next);
    }
  }

  void deliver_onward(const handler_call& call, payload body) {
    body.is_internal = false;
    const std::string account = seen().requests[message_in(body.label)].key;
    deliver_to(options_.stage + 1, account, call, std::move(body));
  }

  void deliver_to(std::size_t to, const std::string& account, const handler_call& call,
                  payload body) {
    // A queue keeps the order of each key, and none without keys.
    const stage& receiver = planned().stages[to];
    std::string pair = own_stage().id + '/' + key() + " to " + receiver.id;
    if (receiver.kind != part::durable_singleton)
      pair = account.empty() ? "" : pair + '/' + account;
    seen().deliveries.push_back({call.id, message_in(body.label), to, std::move(pair)});
    body.delivery = seen().deliveries.size();
    if (account.empty())
      deliver(*this, body.is_internal ? own_group<keyless_message>(*this) : options_.next.keyless,
              keyless_message{body});
    else
      deliver(*this, body.is_internal ? own_group<keyed_message>(*this) : options_.next.keyed,
              keyed_message{account, body});
  }

  /// Postpones the request once or twice. Returns false when it is time to apply it.
  bool defer(deferrable_message m) {
    const std::size_t message = message_in(m.request);
    const auto before = state().deferrals.find(m.request);
    if (before != state().deferrals.end() && before->second > (message % 3 == 0 ? 1 : 0))
      return false;
    ++change().deferrals[m.request];
    ++seen().reminder_events;
    options_.shared->run->note(m.request + ": deferred");
    if (planned().changes_deferred_events) ++m.revision;
    if (planned().defers_requests == hand_off::reminder)
      remind_after(*this, 'd' + m.request, milliseconds{options_.shared->run->any(100)}, m);
    else deliver(*this, own_group<deferrable_message>(*this), m);
    return true;
  }

  // ---- reminders --------------------------------------------------------------------------------

  /// One reminder carries the message. Two others are replaced and cancelled while they fall due.
  void set_reminders(const handler_call& call, const payload& body) {
    testing::simulation& run = *options_.shared->run;
    const milliseconds longest = call.message % 4 == 0 ? planned().longest_reminder : 50ms;
    set_reminder('m' + std::to_string(call.id), milliseconds{run.any(longest.count())}, call,
                 {.forwards = body});
    const bool is_periodic = run.any(4) == 0;
    const std::string name = is_periodic ? "periodic" : "once";
    if (has_reminder(*this, name) != state().reminders.contains(name))
      report(violation_kind::stale_reminder, name, "is not what `has_reminder` says");
    if (run.any(3) == 0) {
      cancel_reminder(*this, name);
      change().reminders.erase(name);
    } else if (is_periodic) {
      set_reminder(name, 40ms, call, {.period = 40, .firings_left = 3});
    } else {
      set_reminder(name, milliseconds{run.any(20)}, call, {});
    }
  }

  void set_reminder(const std::string& name, milliseconds delay, const handler_call& call,
                    expected_reminder expected) {
    const wake_up event{label_of(call.message), name, call.id};
    if (expected.period > 0) remind_every(*this, name, delay, event);
    else remind_after(*this, name, delay, event);
    ++seen().reminder_events;
    expected.set_by = call.id;
    expected.due = (std::chrono::ceil<milliseconds>(since_1970()) + delay).count();
    change().reminders[name] = std::move(expected);
  }

  bool is_expected(const wake_up& w) {
    ++seen().reminder_events;
    const auto found = state().reminders.find(w.reminder);
    if (found == state().reminders.end() || found->second.set_by != w.set_by) {
      report(violation_kind::stale_reminder, w.reminder,
             "from execution " + std::to_string(w.set_by) + " has fired, but is no longer set");
      return false;
    }
    // A periodic reminder is rescheduled if a clock has put it more than one period ahead.
    if (found->second.period > 0 && has_wrong_clock()) return true;
    if (const std::int64_t early = found->second.due - since_1970() / 1ms; early > 0)
      report(violation_kind::early_reminder, w.reminder,
             "has fired " + std::to_string(early) + " ms early");
    return true;
  }

  /// A simulated node replays the time of a pause when it resumes. Until it has caught up, its
  /// clock is behind the times that other nodes have stored.
  bool has_wrong_clock() const {
    constexpr std::chrono::sys_days start_of_run = std::chrono::year{2020} / 1 / 1;
    const auto lag = start_of_run + options_.shared->run->now() - wall_time(*this);
    return planned().clock_skew > 0ms || (planned().has(fault_kind::pause) && lag > 2ms);
  }

  /// A periodic reminder skips the periods that it has missed.
  void count_firing(const std::string& name) {
    expected_reminder& expected = change().reminders.at(name);
    if (--expected.firings_left > 0) {
      const std::int64_t late = since_1970() / 1ms - expected.due;
      const std::int64_t phase = (late % expected.period + expected.period) % expected.period;
      expected.due += late - phase + expected.period;
      return;
    }
    if (expected.period > 0) cancel_reminder(*this, name);
    change().reminders.erase(name);
  }

  std::chrono::system_clock::duration since_1970() const {
    return wall_time(*this).time_since_epoch();
  }

  void report(violation_kind kind, const std::string& reminder, const std::string& what) {
    const std::string text =
        "the reminder '" + reminder + "' of " + own_stage().id + '/' + key() + ' ' + what;
    options_.shared->run->note(text);
    seen().seen_by_actors.push_back({kind, text});
  }

  const mirrored_rows<durable_handler> rows_{*this, *options_.shared};
};

}  // namespace topology
