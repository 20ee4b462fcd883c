// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace coppice::detail {

/// How many of the application's actors are running, and how many messages they have taken from
/// their mailboxes. Thread-safe. Reading does not depend on the number of actors.
class actor_counts {
 public:
  /// `worker` selects a cache line, so that workers do not contend.
  void add_actors(std::uint32_t worker, std::int64_t change) noexcept {
    parts_[worker % parts_.size()].actors.fetch_add(change, std::memory_order_relaxed);
  }
  void add_messages(std::uint32_t worker, std::uint64_t more) noexcept {
    parts_[worker % parts_.size()].messages.fetch_add(more, std::memory_order_relaxed);
  }

  std::uint64_t actors() const noexcept {
    std::int64_t sum = 0;
    for (const part& each : parts_) sum += each.actors.load(std::memory_order_relaxed);
    return sum > 0 ? static_cast<std::uint64_t>(sum) : 0;  // an exit may be seen without its start
  }
  std::uint64_t messages() const noexcept {
    std::uint64_t sum = 0;
    for (const part& each : parts_) sum += each.messages.load(std::memory_order_relaxed);
    return sum;
  }

 private:
  struct part {
    std::array<char, 64> padding{};
    std::atomic<std::int64_t> actors{0};
    std::atomic<std::uint64_t> messages{0};
  };
  std::array<part, 16> parts_{};
};

}  // namespace coppice::detail
