// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/supervision/detail/process_options.hpp>

#include <array>
#include <atomic>
#include <cstdint>

namespace coppice::detail {

struct replica_settings {
  std::uint64_t build = 0;
  std::uint32_t class_index = 0, pending_asks = 0;
  std::uint8_t log_level = 0;  ///< the lowest that the node writes
  isolation_options limits{};
};

/// Memory that a replica's process shares with its node, which can read it during a hang and after
/// a death. The process may have overwritten it with anything.
struct replica_status {
  static constexpr std::uint64_t check_sum = 0x5bd1'e995'9e37'79b9;

  replica_settings settings;
  std::atomic<std::uint64_t> begun{0};  ///< the highest id of a message whose handler has begun
  std::atomic<std::uint64_t> begun_check{check_sum};  ///< `check_sum - begun`
  std::atomic<tick> begun_at{0};
  std::atomic<tick> alive_at{0};  ///< when the process last looked for stalled handlers
  /// The thread that is in a handler's first slice, and one that has stalled in any slice; or 0.
  std::atomic<int> handler_thread{0}, stalled_thread{0};
  std::atomic<int> is_stopping{0};  ///< the actor's `shutdown` applies from then on
  std::atomic<std::uint32_t> report_size{0};
  std::array<char, 4'096> report{};  ///< a crash file
};

/// A replica's process has this variable and these descriptors.
inline constexpr const char* replica_variable = "COPPICE_ISOLATED";
inline constexpr int replica_socket = 3, replica_memory = 4;

}  // namespace coppice::detail
