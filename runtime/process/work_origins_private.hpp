// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>

namespace coppice::detail {

/// Counts the work that others have given to a replica, over all its incarnations. A replica that
/// keeps crashing on work of its own making must back off. Pure.
class work_origins {
 public:
  enum class origin : std::uint8_t {
    outside,
    follow_up,  ///< the handler of an outside message has sent it
    own
  };

  /// The actor's message to itself has entered its mailbox.
  void on_sent_to_self(const void* message) {
    waiting_[message] = {last_ == origin::outside ? origin::follow_up : origin::own, ++marks_};
  }
  /// A message leaves the mailbox, in which `depth` remain.
  origin on_forwarded(const void* message, std::size_t depth) {
    const auto entry = waiting_.extract(message);
    last_ = entry ? entry.mapped().from : origin::outside;
    if (last_ != origin::own) ++served_;
    forget_dropped(depth);
    return last_;
  }
  /// It had not begun, and waits again.
  void on_returned(const void* message, origin from) {
    if (from != origin::own) --served_;
    if (from != origin::outside) waiting_[message] = {from, ++marks_};
  }
  /// A start or a timer.
  void on_own_turn(std::size_t depth) {
    last_ = origin::own;
    forget_dropped(depth);
  }
  /// Any thread.
  std::uint64_t served() const noexcept { return served_; }

 private:
  struct mark {
    origin from;
    std::uint64_t number;
  };

  /// Other messages will have their addresses. A mailbox drops its oldest messages first.
  void forget_dropped(std::size_t depth) {
    if (waiting_.size() > depth)
      std::erase_if(waiting_,
                    [&](const auto& each) { return each.second.number + depth <= marks_; });
  }

  std::map<const void*, mark> waiting_;
  std::uint64_t marks_ = 0;
  origin last_ = origin::own;
  std::atomic<std::uint64_t> served_{0};
};

}  // namespace coppice::detail
