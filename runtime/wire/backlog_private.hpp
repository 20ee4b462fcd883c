// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/frame.hpp>

#include <atomic>
#include <cstddef>
#include <deque>
#include <mutex>
#include <span>
#include <vector>

namespace coppice::wire {

/// A session's messages that have arrived but are not decoded yet: a long one and all later ones,
/// from both lanes. One thread adds. Any thread may take, one at a time, in arrival order.
class backlog {
 public:
  /// For the thread that adds: once this is true, no thread is decoding.
  bool empty() const noexcept { return count_.load(std::memory_order_acquire) == 0; }

  /// True: the backlog was empty, so the caller must schedule a decoder.
  bool add(lane on, std::span<const std::byte> arrived) {
    std::lock_guard lock{mutex_};
    waiting_.push_back({on, {arrived.begin(), arrived.end()}});
    bytes_ += arrived.size() + sizeof(message);
    return count_.fetch_add(1, std::memory_order_relaxed) == 0;
  }
  /// A lower bound on the memory in use, which for short messages is mostly overhead.
  std::size_t bytes() const {
    std::lock_guard lock{mutex_};
    return bytes_;
  }

  /// Passes up to `most` messages to `decode`; none while another thread is decoding. False: none
  /// is left.
  template <class F>
  bool take_some(std::size_t most, F&& decode) {
    const std::unique_lock turn{taking_, std::try_to_lock};
    return !turn || take(most, decode);
  }
  /// Passes all messages, after waiting for any thread that is decoding.
  template <class F>
  void take_all(F&& decode) {
    const std::lock_guard turn{taking_};
    take(~std::size_t{0}, decode);
  }

 private:
  struct message {
    lane on;
    std::vector<std::byte> bytes;
  };

  template <class F>
  bool take(std::size_t most, F& decode) {
    for (; most > 0; --most) {
      const message* next = nullptr;
      {
        std::lock_guard lock{mutex_};
        if (waiting_.empty()) return false;
        next = &waiting_.front();  // not moved when others are added
      }
      decode(next->on, std::span<const std::byte>{next->bytes});
      std::lock_guard lock{mutex_};
      bytes_ -= next->bytes.size() + sizeof(message);
      waiting_.pop_front();
      count_.fetch_sub(1, std::memory_order_release);
    }
    return !empty();
  }

  std::mutex taking_;
  mutable std::mutex mutex_;  ///< guards the members below
  std::deque<message> waiting_;
  std::size_t bytes_ = 0;
  std::atomic<std::size_t> count_{0};
};

}  // namespace coppice::wire
