// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service_plan.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace generated {

/// The event that carries a message.
enum class form : std::uint8_t {
  note,  ///< has no reply type
  work,  ///< its handler returns the reply
  poll,  ///< its handler takes a reply slot
  deferrable,  ///< the only event that actors postpone
  timer,  ///< a one-time timer
};

/// What the handler of a message does.
enum class action : std::uint8_t {
  nothing,
  takes_time,
  sends,
  awaits_reply,
  continues_after_reply,
  sets_timer,
  starts_ticking,
  postpones_until_timer,
  postpones_until_message,
  keeps_slot_until_timer,
  keeps_slot_until_message,
  releases,  ///< is the message for which `message::releases` waits
  sends_to_child,
  awaits_child,
  delegates_to_child,
};
inline constexpr std::array action_names{"does nothing",
                                         "takes time",
                                         "sends",
                                         "awaits a reply",
                                         "continues after a reply",
                                         "sets a timer",
                                         "starts a periodic timer",
                                         "postpones until a timer",
                                         "postpones until a message",
                                         "keeps its slot until a timer",
                                         "keeps its slot until a message",
                                         "releases another",
                                         "sends to a child",
                                         "awaits a child",
                                         "delegates to a child"};

/// One incarnation of a caller, of a group's actor or of a child. The order of messages is
/// promised for each of these senders.
struct instance {
  std::string name;
  std::size_t node = 0;
  millis began{0};
};

/// A message, what it is to cause, and what has become of it. Events carry only its number.
struct message {
  std::size_t sender = 0, group = 0;
  std::string key{};
  form as = form::work;
  bool is_request = false;
  action does = action::nothing;
  millis takes{0};
  std::size_t releases = 0;
  int depth = 0;  ///< how many handlers lie between a caller and this message
  /// False for the output of a durable actor's turn until the audit finds that turn committed, and
  /// for a plain actor's timer, which ends with its actor.
  bool is_due = true;

  std::size_t number = 0;
  millis sent{0};
  std::optional<millis> delivered{}, completed{}, replied{};
  std::size_t receiver = 0;  ///< of the first delivery
  int deliveries = 0, completions = 0, commits = 0;
  std::string error{};

  bool is_finished() const {
    return replied ? completed || !error.empty() : completed && !is_request;
  }
};

/// Records each message and instance of a generated service, and finds the broken promises.
///
/// The handler of a durable actor can run again after a conflict in the store. Its message
/// therefore counts as completed once for each entry in the actor's committed state.
class ledger {
 public:
  struct finding {
    int count = 0;
    std::string first;
  };

  ledger(const service_plan& plan, std::function<millis()> clock)
      : plan_(plan), now_(std::move(clock)) {}

  const message& operator[](std::size_t number) const { return messages_[number]; }
  const instance& instance_at(std::size_t number) const { return instances_[number]; }
  const std::deque<message>& messages() const { return messages_; }
  /// By the kind of fault.
  const std::map<std::string, finding>& findings() const { return findings_; }
  millis last_progress() const { return last_progress_; }

  std::size_t add_instance(std::string name, std::size_t node) {
    instances_.push_back({std::move(name), node, now_()});
    return instances_.size() - 1;
  }
  /// For the actors of which only one may exist at a time.
  void begin_exclusive(std::size_t number) {
    const instance& made = instances_[number];
    std::vector<std::size_t>& running = exclusive_[made.name];
    if (!running.empty())
      fault("two instances",
            describe_instance(number) + " runs beside " + describe_instance(running.front()));
    running.push_back(number);
  }
  void end_exclusive(std::size_t number) {
    std::erase(exclusive_[instances_[number].name], number);
  }

  const message& add(message made) {
    made.number = messages_.size();
    made.sent = last_progress_ = now_();
    return messages_.emplace_back(std::move(made));
  }
  /// A handler begins. An actor that postpones lets other events pass the `deferrable` ones, so
  /// such a delivery says nothing about the order in which those have arrived.
  const message& deliver(std::size_t number, std::size_t receiver, bool is_postponing = false) {
    message& x = messages_[number];
    last_progress_ = now_();
    if (x.deliveries++ > 0) return x;
    x.delivered = now_();
    x.receiver = receiver;
    if (x.as == form::timer || !plan_.groups[x.group].is_ordered()) return x;
    newest& seen = newest_[{x.sender, x.group, x.key}];
    const std::size_t later = x.as == form::deferrable ? seen.without_passing : seen.of_all;
    if (later > number)
      fault("reordered" + suffix(x), describe(x) + "; overtaken by " + describe(messages_[later]));
    seen.of_all = std::max(seen.of_all, number);
    if (!is_postponing) seen.without_passing = std::max(seen.without_passing, number);
    return x;
  }
  void complete(std::size_t number) {
    ++messages_[number].completions;
    messages_[number].completed = last_progress_ = now_();
  }
  /// `error` is empty after a success.
  void reply(std::size_t number, std::string error) {
    messages_[number].replied = last_progress_ = now_();
    messages_[number].error = std::move(error);
  }
  /// Takes the committed state of one durable actor. A later audit replaces an earlier one.
  void audit(const std::vector<std::size_t>& handled, const std::vector<std::size_t>& sent) {
    for (const std::size_t number : handled) messages_[number].commits = 0;
    for (const std::size_t number : handled) ++messages_[number].commits;
    for (const std::size_t number : sent) messages_[number].is_due = true;
  }
  bool is_settled() const {
    return std::ranges::all_of(messages_,
                               [](const message& x) { return !x.is_due || x.is_finished(); });
  }

  void fault(const std::string& what, const std::string& detail) {
    finding& entry = findings_[what];
    if (entry.count++ == 0) entry.first = detail;
  }
  /// The checks that need the end of the run, and the audits.
  void close() {
    for (const message& x : messages_) {
      const bool is_durable = plan_.groups[x.group].is_durable();
      const int times = is_durable ? x.commits : x.completions;
      const std::string subject = x.as == form::timer ? "timer " : "";
      if (times > 1 || (!is_durable && x.deliveries > 1))
        fault(subject + "repeated" + suffix(x), describe(x));
      if (plan_.groups[x.group].is_in_memory && x.commits != x.deliveries)
        fault("change lost" + suffix(x), describe(x));
      if (!x.is_due) continue;
      if (!x.error.empty()) fault("request failed" + suffix(x), describe(x));
      else if (times == 0) fault(subject + "lost" + suffix(x), describe(x));
      else if (x.is_request && !x.replied) fault("no reply" + suffix(x), describe(x));
    }
  }
  /// Replaces `close` and all earlier findings, if a node was killed at that time. A checkpoint is
  /// due a period after a change, and waits for the running handler and the write in flight.
  void close_after_kill(std::size_t node, millis at) {
    std::erase_if(findings_, [](const auto& each) { return each.first != "audit failed"; });
    for (const message& x : messages_) {
      const group_plan& group = plan_.groups[x.group];
      if (group.checkpoint == 0ms || x.commits > 0 || x.deliveries == 0) continue;
      millis due = *x.delivered + group.checkpoint;
      for (const millis period_end = due; const message& other : messages_)
        if (other.group == x.group && other.key == x.key && other.delivered &&
            *other.delivered <= period_end + (6 * plan_.store_latency))
          due = std::max(due, other.completed.value_or(at));
      const millis writing = group.stopping + (6 * (plan_.store_latency + plan_.link_delay)) + 10ms;
      if (*x.delivered > at || due + writing < at)
        fault("change lost" + suffix(x),
              describe(x) + "; node-" + std::to_string(node) + " was killed " + time_of(at));
    }
  }

 private:
  /// The highest numbers that one key has got from one sender.
  struct newest {
    std::size_t of_all = 0, without_passing = 0;
  };

  std::string suffix(const message& x) const {
    const std::string& id = plan_.groups[x.group].id;
    return " (" + id.substr(0, id.rfind('-')) + ')';
  }
  static std::string time_of(const std::optional<millis>& time) {
    return time ? "at " + std::to_string(time->count()) + " ms" : "never";
  }
  std::string describe_instance(std::size_t number) const {
    const instance& one = instances_[number];
    return one.name + " (node-" + std::to_string(one.node) + ", started " + time_of(one.began) +
           ')';
  }
  std::string describe(const message& x) const {
    std::string text = x.as == form::timer ? "timer " : x.is_request ? "request " : "one-way ";
    text += std::to_string(x.number) + (x.as == form::deferrable ? " [deferrable, " : " [") +
            action_names.at(static_cast<std::size_t>(x.does)) + ", " +
            std::to_string(x.takes.count()) + " ms] from " + describe_instance(x.sender) + " to " +
            plan_.groups[x.group].id + '/' + x.key + ": sent " + time_of(x.sent) + ", delivered " +
            time_of(x.delivered);
    if (x.delivered) text += " on node-" + std::to_string(instances_[x.receiver].node);
    text += ", completed " + time_of(x.completed);
    if (x.deliveries > 1) text += ", begun " + std::to_string(x.deliveries) + " times";
    if (x.is_request) text += ", replied " + time_of(x.replied);
    return x.error.empty() ? text : text + " with " + x.error;
  }

  const service_plan& plan_;
  const std::function<millis()> now_;
  std::deque<message> messages_;
  std::deque<instance> instances_;
  std::map<std::string, std::vector<std::size_t>> exclusive_;
  std::map<std::tuple<std::size_t, std::size_t, std::string>, newest> newest_;
  std::map<std::string, finding> findings_;
  millis last_progress_{0};
};

}  // namespace generated
