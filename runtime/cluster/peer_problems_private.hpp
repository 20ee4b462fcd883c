// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/health.hpp>

#include <compare>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace coppice::detail {

/// A problem of a group or a queue on one node. Sent between nodes, so fields are only appended.
struct shared_problem {
  std::string path;
  std::string what;  ///< see `health_problem`

  // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison with 0
  auto operator<=>(const shared_problem&) const = default;
};

/// Limits the number and the length of problems. Both the sender and the receiver apply it.
std::vector<shared_problem> within_limits(std::vector<shared_problem> all);

/// The problems that one peer reports, as signals on this node's health board. The signals are not
/// shared, so a problem never returns to the node that reported it.
class peer_problems {
 public:
  static constexpr std::size_t max_count = 64, max_path_bytes = 512, max_text_bytes = 128;
  /// A peer repeats its problems every second, so a few lost updates do not clear them.
  static constexpr tick time_to_live = 5'000;

  peer_problems(health_board& board, std::string node);

  /// A problem that is reported again stays raised without a gap.
  void replace(std::vector<shared_problem> reported, tick now);
  void expire(tick now);
  void clear() noexcept { signals_.clear(); }

 private:
  health_board& board_;
  const std::string node_;
  std::map<shared_problem, health_signal> signals_;
  tick expires_at_ = 0;
};

}  // namespace coppice::detail
