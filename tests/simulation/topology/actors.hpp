// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "history.hpp"
#include "plan.hpp"
#include "traces.hpp"

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>

#include <map>
#include <optional>
#include <stdexcept>
#include <utility>

/// The messages, the producer, and what the actors that serve as relays and consumers share.
namespace topology {

struct payload {
  std::string label;  ///< `#` and the message id, which is easy to find in a dead letter's JSON
  /// 0 from the producer, and unique each time that a relay forwards the message. Relays are
  /// at-least-once, so later stages promise to apply each forward once, not each message.
  std::size_t forward = 0;
  std::size_t delivery = 0;  ///< its position in `history::deliveries`, from 1; 0: it has none
  bool is_internal = false;  ///< the stage has sent it to its own group, or as a reminder
};
inline std::string label_of(std::size_t message) { return '#' + std::to_string(message); }
inline std::size_t message_in(const std::string& text) {
  return std::stoul(text.substr(text.find('#') + 1));
}

struct keyed_message {
  static constexpr std::string_view name = "topology.keyed";
  std::string account;
  payload body;
  static constexpr auto key = &keyed_message::account;
  using reply = done;
};
struct keyless_message {
  static constexpr std::string_view name = "topology.keyless";
  payload body;
  using reply = done;
};

struct idempotent_message {
  static constexpr std::string_view name = "topology.idempotent";
  std::string account, request;
  payload body;
  static constexpr auto key = &idempotent_message::account;
  static constexpr auto idempotency_key = &idempotent_message::request;
  using reply = executed;
};

/// Its handler may pass it to `remind_after` or `deliver`, which need the reply `done`.
struct deferrable_message {
  static constexpr std::string_view name = "topology.deferrable";
  std::string account, request;
  payload body;
  int revision = 0;  ///< some handlers change the event that they defer
  static constexpr auto key = &deferrable_message::account;
  static constexpr auto idempotency_key = &deferrable_message::request;
  using reply = done;
};

/// What an actor expects of one of its reminders. Times are in milliseconds.
struct expected_reminder {
  std::size_t set_by = 0;  ///< the execution
  std::int64_t due = 0, period = 0;
  int firings_left = 1;
  std::optional<payload> forwards{};
};
struct stored_state {
  std::vector<std::size_t> executions;
  std::size_t saves = 0;
  std::map<std::string, expected_reminder> reminders{};
  std::vector<received_message> received{};  ///< by the consumer of a further subscription
  std::map<std::string, int> deferrals{};  ///< by request
  std::size_t indexed = 0;  ///< the number of executions, if the plan `uses_rows`
};
struct read_state {
  static constexpr std::string_view name = "topology.read_state";
  std::string account;
  static constexpr auto key = &read_state::account;
  using reply = stored_state;
};

/// The address of a stage. A run uses either `keyed` or `keyless`.
struct inlet {
  ref<keyed_message> keyed{};
  ref<keyless_message> keyless{};
  ref<read_state> state{};
  ref<idempotent_message> idempotent{};
  ref<deferrable_message> deferrable{};
  std::vector<ref<read_state>> subscribers{};  ///< of a topic; empty if the node lacks one
  ref<find_keys> by_count{};
};

/// Shared by all actors of a run.
struct context {
  const plan& planned;
  testing::simulation* run = nullptr;
  testing::memory_store* records = nullptr;
  history seen{};
  bool misbehaving = true;  ///< false: handlers no longer fail or overrun on purpose
  std::map<std::size_t, int> failures{};  ///< deliberate ones, by message
  int overruns = 0;
  std::map<std::size_t, int> timeouts_in_a_row{};  ///< calls that outlasted their attempt, by stage
  bool skips_work = false;  ///< the last stage replies at once
  bool is_fixed = false;  ///< no handler segfaults any more
  /// Of the durable actors, by running machine. Like a program that stores refs, they keep ended
  /// actors allocated, so that no guarantee can depend on the release of that memory.
  std::map<std::size_t, std::vector<ref<read_state>>> kept_refs{};
};

struct produce {
  inlet to;
  std::size_t message;
  milliseconds timeout;
};
/// A durable actor's sends leave after its commit, so a receipt proves that commit.
struct receipt {
  std::size_t execution;
};

class producer : public actor<produce, receipt> {
 public:
  explicit producer(context* shared) : shared_(*shared) {}

  void on(const produce& p) {
    if (shared_.planned.repeats_requests) return ask_with_key(p, 1);
    const auto record = [this, id = p.message](const result<done>& reply) { note(id, reply); };
    const std::string& key = shared_.seen.requests[p.message].key;
    const payload body{label_of(p.message)};
    if (key.empty()) ask(p.to.keyless, keyless_message{body}, p.timeout).then(record);
    else ask(p.to.keyed, keyed_message{key, body}, p.timeout).then(record);
  }
  void on(const receipt& r) { shared_.seen.executions[r.execution].applied = true; }

 private:
  template <class T>
  void note(std::size_t id, const result<T>& reply) {
    request_record& request = shared_.seen.requests[id];
    if (!reply) request.failure = reply.error();
    else if (!std::exchange(request.acknowledged, true))
      request.sent_before_ack = shared_.seen.requests.size();
    shared_.run->note(label_of(id) + ": " + (reply ? "acknowledged" : reply.error().message()));
  }

  void ask_with_key(const produce& p, int retries) {
    const auto record = [this, p, retries](const result<executed>& reply) {
      shared_.seen.requests[p.message].replies.push_back(reply);
      if (!reply && retries > 0) ask_with_key(p, retries - 1);
      else note(p.message, reply);
    };
    const std::string label = label_of(p.message), key = shared_.seen.requests[p.message].key;
    if (!shared_.planned.is_deferred(p.message))
      return ask(p.to.idempotent, idempotent_message{key, label, {label}}, p.timeout).then(record);
    ask(p.to.deferrable, deferrable_message{key, label, {label}}, p.timeout)
        .then([record](const result<done>& reply) {
          record(reply ? result<executed>{executed{}} : reply.error());
        });
  }

  context& shared_;
};

struct handler_options {
  context* shared;
  std::size_t node, stage;
  inlet next;
  ref<receipt> receipts;
  std::size_t machine;
};

/// Records one call of a handler, and decides how the handler behaves in it.
class handler_call {
 public:
  handler_call(const handler_options& at, const payload& body)
      : id(at.shared->seen.executions.size()),
        message(message_in(body.label)),
        relays(at.stage + 1 < at.shared->planned.stages.size()),
        shared_(*at.shared),
        began_(shared_.run->now()) {
    shared_.seen.executions.push_back({at.stage, message, body.forward, body.delivery});
    check_trace(shared_.planned, shared_.seen, message);
    if (body.delivery != 0) {  // like a receipt, a delivery proves the commit of an erase
      execution& sender =
          shared_.seen.executions[shared_.seen.deliveries[body.delivery - 1].execution];
      sender.applied = sender.applied || sender.erased;
    }
    shared_.run->note(body.label + ": execution " + std::to_string(id) + " in " +
                      shared_.planned.stages[at.stage].id + " on " + node_name(at.node));
  }
  /// A relay is as slow as the stages behind it, so health is measured instead of planned.
  ~handler_call() {
    const milliseconds limit = shared_.planned.shortest_timeout();
    if (shared_.run->now() - began_ > limit / 2) shared_.seen.handlers_healthy = false;
    const std::size_t stage = record().stage;
    const auto timeout = shared_.planned.queue_timeout_of(stage);
    int& timeouts = shared_.timeouts_in_a_row[stage];
    timeouts = timeout && shared_.run->now() - began_ > *timeout ? timeouts + 1 : 0;
  }
  handler_call(const handler_call&) = delete;
  handler_call& operator=(const handler_call&) = delete;

  /// Fails or throws for some messages, at most three times for each but the poison message.
  result<done> misbehave() const {
    const handler_plan& h = shared_.planned.handlers;
    if (h.has_poison && shared_.misbehaving && !relays && message == poison_message) {
      shared_.seen.handlers_healthy = false;
      if (h.throws) throw std::runtime_error{"poison message"};
      return fail("poison message");
    }
    if (!shared_.misbehaving || message % 8 != 1 || shared_.failures[message] == 3) return done{};
    const bool enabled[] = {h.fails, h.defers, h.throws};
    const auto choice = shared_.run->any(std::size(enabled));
    if (!enabled[choice]) return done{};
    ++shared_.failures[message];
    shared_.seen.handlers_healthy = false;
    if (choice == 2) throw std::runtime_error{"deliberate exception"};
    return choice == 0 ? fail("deliberate failure") : retry_later("deliberate delay");
  }

  milliseconds work() const {
    const plan& p = shared_.planned;
    if (p.handlers.overruns && shared_.misbehaving && shared_.overruns < 3 &&
        shared_.run->any(20) == 0) {
      ++shared_.overruns;
      return p.attempt_timeout + 200ms;
    }
    return relays || shared_.skips_work ? 0ms : p.handlers.work;
  }

  /// Crashes the process for the poison message, and restarts it. The handler must then wait.
  bool segfaults(std::size_t machine) const {
    if (!shared_.planned.handlers.segfaults || shared_.is_fixed || relays ||
        message != poison_message)
      return false;
    testing::simulation& run = *shared_.run;
    shared_.seen.deaths[std::to_string(record().forward) + '/' + std::to_string(record().delivery)]
        .insert(node_name(machine) + '/' + std::to_string(run[machine].life()));
    shared_.seen.handlers_healthy = false;
    run.segfault(machine);
    if (machine < run.size())
      run.after(milliseconds{100 + run.any(3'000)}, [&run, machine] { run.start(machine); });
    return true;
  }

  execution& record() const { return shared_.seen.executions[id]; }

  const std::size_t id, message;
  const bool relays;

 private:
  context& shared_;
  const testing::simulation::span began_;
};

/// The steps that plain and durable handlers share.
template <class Base>
class handler : public Base {
 public:
  explicit handler(handler_options options) : options_(std::move(options)) {}

 protected:
  /// Works on the message and, in a relay that asks, returns the next stage's reply.
  task<result<done>> process(const handler_call& call) {
    if (const milliseconds time = call.segfaults(options_.machine) ? 1h : call.work(); time > 0ms) {
      auto working = this->pause(time);
      co_await working;
    }
    result<done> reply = done{};
    if (!call.relays || own_stage().delivers()) co_return reply;
    history& seen = options_.shared->seen;
    const std::string account = seen.requests[call.message].key;
    const payload body{label_of(call.message), call.id + 1};
    if (account.empty()) {
      auto forwarded = this->ask(options_.next.keyless, keyless_message{body}, relay_timeout);
      reply = co_await forwarded;
    } else {
      auto forwarded = this->ask(options_.next.keyed, keyed_message{account, body}, relay_timeout);
      reply = co_await forwarded;
    }
    if (!reply) seen.handlers_healthy = false;
    co_return reply;
  }

  const stage& own_stage() const { return options_.shared->planned.stages[options_.stage]; }

  const handler_options options_;

 private:
  /// Longer than any backlog, so that a relay does not overload the next stage with repeats.
  static constexpr milliseconds relay_timeout = 5min;
};

class plain_handler : public handler<actor<keyed_message, keyless_message, read_state>> {
 public:
  using handler::handler;
  task<result<done>> on(const keyed_message& m) { return apply(m.body); }
  task<result<done>> on(const keyless_message& m) { return apply(m.body); }
  stored_state on(const read_state&) { return {}; }

 private:
  task<result<done>> apply(payload body) {
    const handler_call call{options_, body};
    if (auto healthy = call.misbehave(); !healthy) co_return healthy;
    auto processing = process(call);
    auto reply = co_await processing;
    // A relay that passes an error on has been executed. Only `retry_later` says otherwise.
    call.record().applied = reply || reply.error().code() != errc::later;
    co_return reply;
  }
};

}  // namespace topology
