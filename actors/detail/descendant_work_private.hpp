// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/accepted_work_private.hpp>
#include <coppice/actors/detail/cell.hpp>

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// Follows the accepted work of an actor into its descendants, once the actor has finished its
/// part.
///
/// It does so in rounds, because descendants pass work to each other. A round ends when each of its
/// members has finished the `accepted_work` that it had at the beginning. A member takes part again
/// only if it has a backlog by then, so a child that never rests costs one of its handlers.
class descendant_work {
 public:
  static constexpr std::uint32_t max_rounds = 8;

  /// To be polled by one thread, always with the same actor.
  bool is_finished(cell& actor);
  /// The actor has accepted more since: also follows the messages that wait in its descendants now.
  void extend() noexcept;

 private:
  struct member {
    cell_ptr actor;
    std::shared_ptr<accepted_work> work = std::make_shared<accepted_work>();
    std::uint64_t handled = 0;  ///< at `progress_at`
    tick progress_at = 0;
  };

  void begin_round(cell& actor);
  bool takes_part(const cell& x, const cell& actor) const;
  static bool has_finished(member& m);

  std::vector<member> members_;
  /// By `cell::number`: how many messages a member had handled when it finished.
  std::unordered_map<std::uint64_t, std::uint64_t> finished_;
  std::uint32_t round_ = 0, last_round_ = max_rounds;
  std::uint32_t single_message_round_ = 0;  ///< the first after `extend`
  std::uint64_t newest_ = 0;  ///< the number of the last child that accepted work has spawned
  tick next_poll_ = 0;
};

}  // namespace coppice::detail
