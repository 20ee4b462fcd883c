// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service_plan.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

/// The payments of a generated service, and the checks of what its accounts have applied.
namespace generated::money {

/// Orders, agents and accounts. A request goes to a later group, so requests form no cycle.
inline constexpr std::size_t groups = 3;

/// How a payment reaches its actor.
enum class way : std::uint8_t {
  ask,
  ask_through_desk,  ///< a plain actor delegates it
  send,
  deliver,
  enqueue  ///< into a queue whose consumer is the desk
};
enum class ending : std::uint8_t {
  succeeds,
  refuses,
  throws,
  fails_at_first  ///< only for a message that the runtime retries
};

/// One message. Its handler makes the further payments in their order, and may commit in between.
struct payment {
  std::size_t number = 0, group = 0;
  std::string key{};
  way by = way::ask;
  ending ends = ending::succeeds;
  millis takes{0};
  std::vector<std::size_t> further{};
  std::optional<std::size_t> commits_before{};  ///< an index into `further`

  // What the test has seen:
  int runs = 0;
  std::string client{};  ///< the process that has sent it; empty: a handler has
  bool is_acknowledged = false, is_refused = false;  ///< to that client
  bool is_abandoned = false;  ///< the client has ended

  bool is_request() const { return by == way::ask || by == way::ask_through_desk; }
};

/// A handler's changes before its `commit`, or the rest of them.
struct part {
  std::size_t number = 0;
  bool is_last = true;
  auto operator<=>(const part&) const = default;
};

/// What an actor has committed.
struct statement {
  std::vector<part> applied{};
  std::vector<std::size_t> confirmed{}, refused{};  ///< its own requests, by their replies
};

class payments {
 public:
  /// `has_failures`: handlers throw, and a `send` may be lost.
  payments(random_source& random, bool has_failures)
      : random_(random), has_failures_(has_failures) {}

  payment& operator[](std::size_t number) { return all_.at(number); }

  /// A client's payment, with all that follow from it.
  payment& add_root(std::string client) {
    const way by = random_.among<way>(
        {way::ask, way::ask, way::send, way::send, way::ask_through_desk, way::enqueue});
    payment& root = add(random_.one_in(2) ? 0 : random_.below(groups), by, 0);
    root.client = std::move(client);
    return root;
  }

  /// The broken rules, each with its first example.
  std::map<std::string, std::string> check(const std::vector<statement>& found) {
    findings_.clear();
    applied_.clear();
    for (const statement& each : found)
      for (const part& x : each.applied)
        if (++applied_[x] > 1) fault("applied twice", all_[x.number]);
    for (const statement& each : found) {
      check_order(each);
      for (const std::size_t number : each.confirmed) check_reply(all_[number], true);
      for (const std::size_t number : each.refused) check_reply(all_[number], false);
    }
    for (const payment& x : all_) check_payment(x);
    return findings_;
  }

 private:
  static constexpr int max_depth = 3;

  payment& add(std::size_t group, way by, int depth) {
    payment& x = all_.emplace_back(payment{.number = all_.size(), .group = group, .by = by});
    x.key = 'k' + std::to_string(random_.below(3));
    if (random_.one_in(4)) x.takes = random_.up_to(random_.one_in(5) ? 150ms : 15ms);
    if (by == way::deliver || by == way::enqueue) {
      if (random_.one_in(4)) x.ends = ending::fails_at_first;
    } else if (random_.one_in(6)) {
      x.ends = has_failures_ && random_.one_in(5) ? ending::throws : ending::refuses;
    }
    for (std::size_t i = depth < max_depth ? random_.below(4 - depth) : 0; i > 0; --i) {
      const bool asks = group + 1 < groups && !random_.one_in(3);
      const std::size_t to =
          asks ? group + 1 + random_.below(groups - group - 1) : random_.below(groups);
      const way next = asks ? random_.among<way>({way::ask, way::ask, way::ask_through_desk})
                            : random_.among<way>({way::send, way::deliver});
      x.further.push_back(add(to, next, depth + 1).number);
    }
    if (!x.further.empty() && random_.one_in(3)) x.commits_before = random_.below(x.further.size());
    return x;
  }

  bool is_applied(const payment& x, bool last_part = true) const {
    return applied_.contains({x.number, last_part});
  }
  static bool can_succeed(const payment& x) {
    return x.ends == ending::succeeds || x.ends == ending::fails_at_first;
  }
  /// Whether the message must have been handled to its end, once it was sent.
  bool must_arrive(const payment& x) const {
    return can_succeed(x) && (x.by == way::deliver || (x.by == way::send && !has_failures_));
  }
  void check_reply(const payment& x, bool has_succeeded) {
    if (has_succeeded && !is_applied(x)) fault("acknowledged, but not applied", x);
    if (!has_succeeded && is_applied(x)) fault("refused, but applied", x);
  }
  void check_payment(const payment& x) {
    if (x.is_acknowledged || x.is_refused) check_reply(x, x.is_acknowledged);
    if (!can_succeed(x) && is_applied(x)) fault("a failed turn is applied", x);
    if (!x.client.empty() && must_arrive(x) && !is_applied(x)) fault("a send is lost", x);
    if (!x.client.empty() && x.is_request() && !has_failures_ && !x.is_abandoned &&
        !x.is_acknowledged && !x.is_refused)
      fault("a request has failed", x);
    for (std::size_t i = 0; i < x.further.size(); ++i) {
      const payment& next = all_[x.further[i]];
      if (next.is_request()) continue;
      const bool is_released = is_applied(x, i >= x.commits_before.value_or(0));
      if (is_released && must_arrive(next) && !is_applied(next)) fault("output is lost", next);
      if (!is_released && next.runs > 0) fault("the output of a refused turn has left", next);
    }
  }
  /// One client's requests and sends to one actor.
  void check_order(const statement& of) {
    std::map<std::string, std::size_t> latest;
    for (const part& each : of.applied) {
      const payment& x = all_[each.number];
      if (x.client.empty() || (x.by != way::ask && x.by != way::send)) continue;
      if (x.number < latest[x.client]) fault("overtaken", x);
      latest[x.client] = std::max(latest[x.client], x.number);
    }
  }
  void fault(const std::string& rule, const payment& x) {
    static constexpr std::array ways{"ask", "ask through a desk", "send", "deliver", "enqueue"};
    findings_.try_emplace(rule, "payment " + std::to_string(x.number) + " by " +
                                    ways.at(std::to_underlying(x.by)) + " to " + x.key +
                                    " of group " + std::to_string(x.group) + ", with " +
                                    std::to_string(x.runs) + " runs" +
                                    (x.client.empty() ? "" : ", from ") + x.client);
  }

  random_source& random_;
  const bool has_failures_;
  std::deque<payment> all_;
  std::map<part, int> applied_;
  std::map<std::string, std::string> findings_;
};

}  // namespace generated::money
