// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/accepted_work_private.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/workload_private.hpp>

#include <cstdint>
#include <memory>
#include <vector>

namespace coppice::detail {

/// Follows the accepted work of an actor into its descendants, once the actor has finished its
/// part.
///
/// It does so in rounds, because the actors pass work to each other. A round ends when each of its
/// members has finished the `accepted_work` that it had at the beginning. A descendant takes part
/// again only if it has had input since, so a child that never rests costs one of its handlers. The
/// rounds are limited, because actors may also keep each other busy for good.
class descendant_work {
 public:
  static constexpr std::uint32_t max_rounds = 16;
  /// No round begins later than this after the end of the first.
  static constexpr tick further_rounds_ms = 60'000;

  /// To be polled by one thread, always with the same actor.
  bool is_finished(cell& actor);
  /// The actor has accepted more since it was finished. `further_ms`: see `further_rounds_ms`.
  void extend(tick further_ms) noexcept;

 private:
  struct member {
    cell_ptr actor;
    std::shared_ptr<accepted_work> work = std::make_shared<accepted_work>();
    std::uint64_t handled = 0;  ///< at `progress_at`
    tick progress_at = 0;
  };

  void begin_round(cell& actor, busy_descendants& busy);
  static bool has_finished(member& m, busy_descendants& busy);

  std::vector<member> members_;
  std::uint32_t rounds_ = 0;
  bool had_descendants_ = false;  ///< in the last round
  std::uint64_t next_input_ = 0;  ///< the first that no round has covered
  tick further_ms_ = further_rounds_ms, last_round_at_ = 0, next_poll_ = 0;
};

}  // namespace coppice::detail
