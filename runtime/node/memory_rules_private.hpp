// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/memory_pressure.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// One limit, and the bytes that count towards it.
struct memory_usage {
  std::uint64_t limit = 0;  ///< 0: there is none
  std::uint64_t used = 0;
  std::string source{};  ///< where an operator finds the limit

  double percent() const noexcept {
    return limit == 0 ? 0 : 100 * static_cast<double>(used) / static_cast<double>(limit);
  }
};

struct memory_reading {
  std::uint64_t own = 0;  ///< the bytes of the node and its child processes
  std::vector<memory_usage> limits{};
  std::uint64_t backlog = 0;  ///< an estimate of the part of `own` that tracks stored messages
  bool is_otherwise_ready = false;  ///< before this reading, nothing else kept the node unready
  std::uint64_t buffers = 0;  ///< the part of `own` that the `buffer_budget` counts
};

/// Decides what a node does about its memory usage; see docs/operating/memory.md. Pure.
class memory_rules {
 public:
  /// The size from which a mailbox takes no further large one-way message. Nothing: any size.
  static std::optional<std::uint32_t> largest_backlog_kib(const memory_usage& usage) noexcept;

  using time_point = std::chrono::steady_clock::time_point;

  struct verdict {
    memory_usage usage{};  ///< of the limit that decides
    memory_pressure pressure = memory_pressure::none;
    bool reclaims = false;  ///< a round of passivations is due
    std::chrono::milliseconds next_reading{0};
    /// The node has refused requests for five minutes without a break, and without a backlog.
    bool is_exhausted = false;
    bool has_backlog = false;  ///< stored messages take a tenth of the node's memory, or more
    bool has_been_ready = false;

    /// Only a starting node is kept unready, because all running nodes tend to fill up together.
    bool delays_readiness() const noexcept {
      return !has_been_ready && pressure == memory_pressure::critical;
    }
  };
  verdict decide(const memory_reading& reading, time_point now);

 private:
  bool refuses(double percent, time_point now);
  bool reclaims(double percent, time_point now);

  std::optional<time_point> refusing_since_;  ///< or since the usage last grew
  std::optional<time_point> critical_since_;
  double plateau_ = 0;  ///< in percent: the usage from which growth is measured for refusals
  time_point reclaimed_at_{};
  double lowest_since_reclaim_ = 0;
  bool has_been_ready_ = false;
};

}  // namespace coppice::detail
