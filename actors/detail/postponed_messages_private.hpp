// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

namespace coppice::detail {

/// Whether `x` is a request or a credit whose deadline has passed. The runtime's credits have none.
inline bool is_expired(const node& x, tick now) noexcept {
  if (x.type->kind != node_kind::request && x.type->kind != node_kind::credit) return false;
  const tick until = static_cast<const request&>(x).until;
  return until <= now && (until != 0 || x.type->kind == node_kind::request);
}

/// The messages that one actor has postponed, in one list for each type, so that a switch reads no
/// message, and the credits that wait for them. Pure: time is passed in. The owner must take all
/// messages out again.
///
/// A credit waits only while the lists are overfull, because its sender may be about to send the
/// releasing message. In return, the batch that follows a credit has the whole limits to itself.
class postponed_messages {
 public:
  /// Any thread. It includes cancelled timers until the next `remove_if`.
  std::uint32_t size() const noexcept { return size_.load(std::memory_order_relaxed); }
  /// Events and requests, which count towards a capacity.
  std::size_t counted() const noexcept { return size() - uncounted_; }
  /// Timers and notices.
  std::size_t uncounted() const noexcept { return uncounted_; }
  std::uint64_t kib() const noexcept { return kib_; }
  /// The same figures without what was postponed when the last credit passed.
  std::size_t counted_since_credit() const noexcept {
    return counted() - std::min(counted_at_credit_, counted());
  }
  std::uint64_t kib_since_credit() const noexcept { return kib_ - std::min(kib_at_credit_, kib_); }
  /// No later than the first deadline of a request. Zero: there is none.
  tick first_deadline() const noexcept { return first_deadline_; }
  /// Whether a type is postponed, or a released message waits.
  bool is_active() const noexcept {
    return !credits_.empty() ||
           std::ranges::any_of(types_, [](const of_type& t) { return t.is_on || !t.all.empty(); });
  }
  /// `event` may be null.
  bool is_on(const event_type* event) const noexcept {
    const std::size_t index = index_of(event);
    return index < types_.size() && types_[index].is_on;
  }

  void set(const event_type& event, bool on) {
    if (const std::size_t index = index_of(&event); index < types_.size()) types_[index].is_on = on;
    else if (on) types_.push_back({&event, true, {}});
  }
  /// Passes all messages and then all credits to `take`, oldest first, and postpones no further
  /// type. The next incarnation may postpone as many again, so the last credit's figures remain.
  template <class Take>
  void take_all(Take take) noexcept {
    const std::size_t counted_at_credit = counted_at_credit_;
    const std::uint64_t kib_at_credit = kib_at_credit_;
    for (of_type& t : types_) t.is_on = false;
    is_overfull = false;
    while (node* const x = take_released([](const event_type&) { return true; })) take(x);
    counted_at_credit_ = counted_at_credit;
    kib_at_credit_ = kib_at_credit;
  }

  /// Requires `is_on(&event)`.
  void add(node* x, const event_type& event) {
    types_[index_of(&event)].all.push_back({x, next_number_++});
    count(x->type->counted(), weight_of(*x), 1);
    note_deadline(*x);
  }
  void add_credit(node* x) {
    credits_.push_back({x, 0});
    note_deadline(*x);
  }

  /// Takes the oldest released message of a type for which `may_run(type)`. The credits follow the
  /// released messages. Null: there is none.
  template <class Filter>
  node* take_released(Filter may_run) noexcept {
    if (!credits_.empty() && !is_overfull && !released_type()) {
      node* const credit = credits_.front().message;
      credits_.pop_front();
      counted_at_credit_ = counted();
      kib_at_credit_ = kib_;
      return credit;
    }
    std::list<entry>* oldest = nullptr;
    for (of_type& t : types_)
      if (!t.is_on && !t.all.empty() && may_run(*t.event) &&
          (!oldest || t.all.front().number < oldest->front().number))
        oldest = &t.all;
    if (!oldest) return nullptr;
    node* const x = oldest->front().message;
    oldest->pop_front();
    count(x->type->counted(), weight_of(*x), -1);
    return x;
  }
  /// The type of any released message. Null: there is none.
  const event_type* released_type() const noexcept {
    for (const of_type& t : types_)
      if (!t.is_on && !t.all.empty()) return t.event;
    return nullptr;
  }

  /// Offers each message and credit to `take`, which returns whether it owns it from now on.
  template <class Take>
  void remove_if(Take take) noexcept {
    first_deadline_ = 0;
    const auto is_taken = [&](const entry& e) {
      if (take(e.message)) return true;
      note_deadline(*e.message);
      return false;
    };
    for (of_type& t : types_)
      t.all.remove_if([&](const entry& e) {
        const bool is_counted = e.message->type->counted();
        const std::uint32_t weight = weight_of(*e.message);
        if (!is_taken(e)) return false;
        count(is_counted, weight, -1);
        return true;
      });
    credits_.remove_if(is_taken);
  }

  tick sweep_at = 0;  ///< when the owner looks for expired requests; zero: it does not
  bool is_overfull = false;  ///< the owner has added a one-way message beyond its limits
  /// Any thread. The messages that `take_all` has returned to the mailbox weighed `returned_kib`,
  /// and have left it when the owner has handled `returned_until` messages.
  std::atomic<std::uint64_t> returned_until{0}, returned_kib{0};

 private:
  struct entry {
    node* message;
    std::uint64_t number;
  };
  struct of_type {
    const event_type* event;
    bool is_on;
    std::list<entry> all;
  };

  std::size_t index_of(const event_type* event) const noexcept {
    std::size_t index = 0;
    while (index < types_.size() && !is_same_event(event, *types_[index].event)) ++index;
    return index;
  }
  void count(bool is_counted, std::uint32_t weight, int change) noexcept {
    size_.store(size() + static_cast<std::uint32_t>(change), std::memory_order_relaxed);
    if (!is_counted) uncounted_ += static_cast<std::size_t>(change);
    kib_ += static_cast<std::uint64_t>(change) * weight;
    if (change > 0) return;
    if (is_counted && counted_at_credit_ > 0) --counted_at_credit_;
    kib_at_credit_ -= std::min<std::uint64_t>(kib_at_credit_, weight);
  }
  void note_deadline(const node& x) noexcept {
    if (x.type->kind != node_kind::request && x.type->kind != node_kind::credit) return;
    const tick until = static_cast<const request&>(x).until;
    if (first_deadline_ == 0 || until < first_deadline_) first_deadline_ = until;
  }

  std::vector<of_type> types_;
  std::list<entry> credits_;
  std::atomic<std::uint32_t> size_{0};
  std::size_t uncounted_ = 0, counted_at_credit_ = 0;
  std::uint64_t kib_ = 0, kib_at_credit_ = 0, next_number_ = 0;
  tick first_deadline_ = 0;
};

}  // namespace coppice::detail
