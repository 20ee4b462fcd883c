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
/// At first all of them keep their order. After `keep_order_ms`, or when there are too many, the
/// messages that are not refused themselves pass the others. Pure: time is passed in. The owner
/// must take all messages out again.
class held_messages {
 public:
  /// Longer than the refusal after a first crash.
  static constexpr tick keep_order_ms = 15'000;

  enum class verdict : std::uint8_t { runs, waits, is_dropped };
  struct taken {
    node* message = nullptr;  ///< null: all have to wait
    verdict what = verdict::waits;
  };

  held_messages(std::size_t capacity, std::uint64_t kib) noexcept
      : capacity_(capacity), max_kib_(kib) {}

  std::size_t size() const noexcept { return all_.size(); }
  bool empty() const noexcept { return all_.empty(); }
  bool is_over_limit() const noexcept {
    return all_.size() > capacity_ || (all_.size() > 1 && kib_ > max_kib_);
  }
  bool keeps_order(tick now) const noexcept { return now < ordered_until_; }
  /// Whether `take_next` may find a message although no refusal has ended.
  bool has_unchecked() const noexcept { return checked_ < all_.size(); }

  void add(node* x, tick now) {
    if (all_.empty()) ordered_until_ = now + keep_order_ms;
    all_.push_back(x);
    kib_ += weight_of(*x);
    if (is_over_limit()) ordered_until_ = now;
  }
  /// Any refusal may have ended.
  void recheck() noexcept { checked_ = 0; }

  /// Takes the first message that need not wait, according to `judge(message)`.
  template <class Judge>
  taken take_next(tick now, Judge judge) {
    while (!all_.empty()) {
      // The oldest is judged each time, so that none passes it just as their refusal ends.
      if (const verdict v = judge(*all_.front()); v != verdict::waits) return {take_oldest(), v};
      checked_ = std::max<std::size_t>(checked_, 1);
      if (keeps_order(now) || !has_unchecked()) break;
      if (const verdict v = judge(*all_[checked_]); v != verdict::waits) return {take(checked_), v};
      ++checked_;
    }
    return {};
  }
  node* take_oldest() {
    checked_ = 0;
    return take(0);
  }
  node* take_newest() { return take(all_.size() - 1); }

 private:
  node* take(std::size_t index) {
    node* const x = all_[index];
    all_.erase(all_.begin() + static_cast<std::ptrdiff_t>(index));
    kib_ -= weight_of(*x);
    checked_ = std::min(checked_, all_.size());
    return x;
  }

  const std::size_t capacity_;
  const std::uint64_t max_kib_;
  std::deque<node*> all_;
  std::uint64_t kib_ = 0;
  std::size_t checked_ = 0;  ///< this many of the oldest messages were found refused
  tick ordered_until_ = 0;
};

}  // namespace coppice::detail
