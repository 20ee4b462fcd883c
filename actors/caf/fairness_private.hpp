// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// What an actor has left to do after a slice.
enum class remaining_work : std::uint8_t {
  none,
  steady,  ///< no backlog, but as much as before, as in a loop of messages to itself
  shrinking,  ///< no backlog, and less than before
  backlog,
};

/// Decides when one worker gives extra slices to receivers with a backlog. Pure.
///
/// A run queue gives each actor one slice per pass, however many others send to it. So a sender
/// that finds a backlog yields after its handler, and a *round* of extra slices follows. Then the
/// sender gets the rest of its slice, so that a slow receiver does not hold up its other work.
///
/// Each receiver earns as much time for extra slices as the worker spends on regular ones. One that
/// is cheaper than its senders therefore keeps up, and a slower one takes only half of the worker.
///
/// `Actor` is a handle that keeps an actor alive. Its destructor may call `on_backlog`.
template <class Actor>
class fairness {
 public:
  /// Points in time are durations since any fixed start.
  using duration = std::chrono::nanoseconds;

  /// The credit of a new backlog, and the most that is carried from one round to the next.
  static constexpr duration initial_credit = std::chrono::milliseconds{2};
  /// A receiver is not charged for this much of each message, which covers the runtime's own work.
  static constexpr duration free_per_message{250};
  /// All receivers together earn at most this multiple of the regular time.
  static constexpr int max_extra_ratio = 15;
  static constexpr duration extra_slice_time = std::chrono::microseconds{100};
  static constexpr std::uint32_t max_slice_messages = 64;
  static constexpr std::size_t max_receivers = 1'024;

  struct slice {
    Actor actor{};
    std::uint32_t messages = 0;
  };

  /// False: only `on_backlog` needs to be called.
  bool is_active() const noexcept { return !receivers_.empty(); }
  bool is_in_extra_slice() const noexcept { return running_ != nullptr; }

  /// A message goes to a mailbox with a backlog. `is_ready`: its receiver waits for a worker.
  /// Returns whether the sender must yield.
  bool on_backlog(std::uint64_t id, const auto& actor, bool is_ready, duration now) {
    if (receivers_.size() == max_receivers && !receivers_.contains(id)) return false;
    if (!is_active()) {
      total_credit_ = cheap_credit_ = initial_credit;
      since_ = now;
    }
    const duration earned = running_ ? duration{} : now - since_;
    receiver& r = receivers_.try_emplace(id, id, actor).first->second;
    if (!std::exchange(r.is_behind, true)) {
      r.credit = std::min(r.credit, initial_credit - earned);
      r.behind_since = now;
    }
    const bool can_run = is_ready && may_run(r, earned);
    if (!running_) return can_run;
    if (!std::exchange(r.is_fed, true)) fed_.push_back(&r);
    is_blocked_ = is_blocked_ || !can_run;
    return true;
  }

  /// A regular slice has worked on a backlog, and has added to none. Slow receivers must not earn
  /// time from each other, so this time counts for no receiver.
  void on_backlog_slice(std::uint64_t id, duration took) {
    if (receivers_.contains(id)) unearned_ += took;
  }

  /// A backlog has got messages that were produced earlier, and then held back for a commit.
  /// A receiver that was already behind at that time has earned it then.
  void on_earlier_work(duration took, duration began) noexcept {
    earlier_work_ += took;
    earlier_work_began_ = began;
  }

  /// The sender waits until the backlog is gone, so only another sender needs extra slices for it.
  void on_paced(std::uint64_t id) {
    if (const auto found = receivers_.find(id); found != receivers_.end())
      found->second.is_behind = false;
  }

  /// Call after a sender has yielded, with the `rest` of its slice, and about once a millisecond.
  /// Then run each slice that `next` returns.
  void begin_round(duration now, slice rest = {}) {
    sender_ = std::move(rest);
    plan_round(now);
  }

  /// The slice to run now. Empty: the worker goes on with its run queue.
  std::optional<slice> next() {
    for (; !round_.empty(); round_.pop_back())
      if (receiver& r = *round_.back(); may_run(r)) {
        running_ = &r;
        return slice{r.actor, r.slice_messages};
      }
    if (sender_.messages > 0) return sender_;
    sender_ = {};
    return std::nullopt;
  }

  /// The running extra slice has done work that its actor's regular slices had left for later. It
  /// is not charged, and earns time like a regular slice.
  void on_regular_work(duration now) noexcept {
    const duration took = now - since_;
    running_->credit += took;
    total_credit_ += (1 + max_extra_ratio) * took;
    cheap_credit_ += (1 + max_extra_ratio) * took;
  }

  /// Ends the slice that `next` has returned. `handled` is empty if the actor could not run.
  void on_slice_end(std::optional<std::uint32_t> handled, remaining_work left, duration now) {
    if (running_) return end_extra_slice(*std::exchange(running_, nullptr), handled, left, now);
    const bool goes_on = handled && *handled < sender_.messages && left != remaining_work::none;
    sender_.messages = goes_on ? sender_.messages - *handled : 0;
    plan_round(now);
  }

  /// The worker has no other work, so no receiver waits for it.
  void clear() {
    round_.clear();
    unearned_ = earlier_work_ = {};
    const slice sender = std::exchange(sender_, {});
    const auto released = std::exchange(receivers_, {});
  }

 private:
  struct receiver {
    receiver(std::uint64_t number, const auto& handle) : id(number), actor(handle) {}
    bool is_cheap() const noexcept { return message_cost < extra_slice_time; }

    std::uint64_t id;
    Actor actor;
    duration credit = initial_credit;  ///< at `since_`
    duration behind_since{};
    duration message_cost{};  ///< in its last extra slice
    std::uint32_t slice_messages = 1;
    bool is_behind = false;  ///< false: it has caught up, and is listed until its credit is back
    bool is_fed = false;  ///< it is in `fed_`
  };

  bool may_run(const receiver& r, duration earned = {}) const noexcept {
    const duration shared = r.is_cheap() ? cheap_credit_ : total_credit_;
    return std::min(r.credit + earned, shared + max_extra_ratio * earned) > duration{};
  }

  void plan_round(duration now) {
    const duration regular = now - std::exchange(since_, now);
    const duration earned = regular - std::exchange(unearned_, {});
    const duration earlier = std::exchange(earlier_work_, {});
    for (duration* const shared : {&total_credit_, &cheap_credit_})
      *shared = std::min(*shared, initial_credit) + max_extra_ratio * (earned + earlier) +
                (regular - earned) / max_extra_ratio;
    is_blocked_ = false;
    std::vector<Actor> released;
    round_.clear();
    for (auto at = receivers_.begin(); at != receivers_.end();) {
      receiver& r = at->second;
      r.credit = std::min(r.credit, initial_credit) + earned;
      if (r.behind_since > earlier_work_began_) r.credit += earlier;
      if (r.is_behind && may_run(r)) round_.push_back(&r);
      const bool stays = r.is_behind || r.credit < initial_credit;
      if (!stays) released.push_back(std::move(r.actor));
      at = stays ? std::next(at) : receivers_.erase(at);
    }
    sort_cheapest_last(round_);
  }

  void end_extra_slice(receiver& r, std::optional<std::uint32_t> ran, remaining_work left,
                       duration now) {
    const std::uint32_t handled = ran.value_or(0);
    const duration took = now - std::exchange(since_, now);
    total_credit_ -= took;
    r.credit -= std::max(took - handled * free_per_message, duration{});
    if (handled > 0) {
      r.message_cost = std::max(took / handled, duration{1});
      r.slice_messages = static_cast<std::uint32_t>(std::clamp<std::int64_t>(
          extra_slice_time / r.message_cost, 1, std::min(4 * handled, max_slice_messages)));
    }
    if (r.is_cheap()) cheap_credit_ -= took;
    // A stage of a pipeline keeps its last messages if a later stage cannot take them now.
    const bool is_blocked = (is_blocked_ && !fed_.empty()) || !ran;
    r.is_behind =
        left == remaining_work::backlog || (left == remaining_work::shrinking && !is_blocked);
    if (!r.is_behind || !ran) round_.pop_back();
    if (fed_.empty()) return;
    // The next stages run first, and earn the time that it took to produce their messages.
    std::erase_if(round_, [](const receiver* each) { return each->is_fed; });
    sort_cheapest_last(fed_);
    for (receiver* const stage : fed_) {
      stage->is_fed = false;
      stage->credit += took;
      round_.push_back(stage);
    }
    fed_.clear();
  }

  static void sort_cheapest_last(std::vector<receiver*>& all) {
    std::sort(all.begin(), all.end(), [](const receiver* a, const receiver* b) {
      return std::pair{a->message_cost, a->id} > std::pair{b->message_cost, b->id};
    });
  }

  std::unordered_map<std::uint64_t, receiver> receivers_;
  std::vector<receiver*> round_;  ///< the last one runs first
  receiver* running_ = nullptr;  ///< in an extra slice
  std::vector<receiver*> fed_;  ///< the backlogs to which that slice has added
  bool is_blocked_ = false;  ///< in this round, a fed receiver could not run
  slice sender_;
  duration since_{};  ///< when the credits were last updated
  duration unearned_{};  ///< of the time since then
  duration earlier_work_{}, earlier_work_began_{};  ///< reported since then
  duration total_credit_{};  ///< of all receivers together
  duration cheap_credit_{};  ///< the same without long handlers, whose debts take long to repay
};

}  // namespace coppice::detail
