// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace coppice::detail {

/// The one-way messages of one actor that the quarantine refuses for now, and those that arrived
/// after them. Nobody would send them again, so they wait here while requests and timers go on.
///
/// They keep their order until the oldest has waited for `order_ms`, or there are too many. Then
/// the messages that are not refused themselves pass the others. Pure: time is passed in. The owner
/// must take all messages out again.
class held_messages {
 public:
  /// Longer than the refusal after a first crash.
  static constexpr tick keep_order_ms = 15'000;

  /// Only events count, as in the mailbox.
  struct limits {
    std::size_t full = 0, most = 0;
    std::uint64_t full_kib = 0, most_kib = 0;
  };
  enum class verdict : std::uint8_t { runs, waits, is_dropped };
  struct taken {
    node* message = nullptr;  ///< null: all have to wait
    verdict what = verdict::waits;
  };

  held_messages(limits bounds, tick order_ms) : limits_(bounds), order_ms_(order_ms) {}

  std::size_t size() const noexcept { return all_.size(); }
  /// Exit notices and waits for room.
  std::size_t uncounted() const noexcept { return all_.size() - events_; }
  bool empty() const noexcept { return all_.empty(); }
  bool is_oldest(const node& x) const noexcept { return all_.front().message == &x; }
  /// Senders that can wait should do so.
  bool is_full() const noexcept { return events_ >= limits_.full || kib_ > limits_.full_kib; }
  bool is_over_limit() const noexcept {
    return events_ > limits_.most || (events_ > 1 && kib_ > limits_.most_kib);
  }
  bool keeps_order(tick now) const noexcept {
    return !empty() && !is_over_limit() && now < all_.front().since + order_ms_;
  }
  /// Whether `take_next` may find a message although no refusal has ended.
  bool has_unchecked() const noexcept { return checked_ < all_.size(); }

  void add(node* x, tick now) {
    all_.push_back({x, now});
    events_ += x->type->counted() ? 1 : 0;
    kib_ += weight_of(*x);
  }
  /// Any refusal may have ended.
  void recheck() noexcept { checked_ = 0; }

  /// Takes the first message that need not wait, according to `judge(message)`.
  template <class Judge>
  taken take_next(tick now, Judge judge) {
    while (!all_.empty()) {
      // The oldest is judged each time, so that none passes it just as their refusal ends.
      if (const verdict v = judge(*all_.front().message); v != verdict::waits) {
        checked_ = 0;
        return {take(0), v};
      }
      checked_ = std::max<std::size_t>(checked_, 1);
      if (keeps_order(now) || !has_unchecked()) break;
      if (const verdict v = judge(*all_[checked_].message); v != verdict::waits)
        return {take(checked_), v};
      ++checked_;
    }
    return {};
  }
  node* take_newest() { return take(all_.size() - 1); }
  /// Takes the oldest or the newest event. There must be one.
  node* take_event(bool oldest) {
    std::size_t index = oldest ? 0 : all_.size() - 1;
    while (!all_[index].message->type->counted()) index = oldest ? index + 1 : index - 1;
    return take(index);
  }

 private:
  struct entry {
    node* message;
    tick since;
  };

  node* take(std::size_t index) {
    node* const x = all_[index].message;
    all_.erase(all_.begin() + static_cast<std::ptrdiff_t>(index));
    events_ -= x->type->counted() ? 1 : 0;
    kib_ -= weight_of(*x);
    if (index < checked_) --checked_;
    return x;
  }

  const limits limits_;
  const tick order_ms_;
  std::deque<entry> all_;
  std::size_t events_ = 0;
  std::uint64_t kib_ = 0;
  std::size_t checked_ = 0;  ///< this many of the oldest messages were found refused
};

}  // namespace coppice::detail
