// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <cstdint>
#include <optional>
#include <set>

namespace coppice::detail {

/// Decides whether a singleton's start on this node has succeeded or failed. It has succeeded when
/// the singleton runs, and so do the subtrees that it has spawned during its start. Pure.
class singleton_progress {
 public:
  enum class outcome : std::uint8_t { open, started, failed };
  /// If its subtrees give up twice within this time, they cannot run here.
  static constexpr tick relapse_ms = 10'000;
  /// From an attempt or a relapse on, the singleton gets this long to start or to move.
  static constexpr tick move_ms = 4'000;

  /// The singleton has no actor on this node any more.
  void on_left() noexcept { *this = {}; }
  /// This node starts one. Its messages wait until that start has succeeded.
  void on_attempt(tick now) noexcept { moves_until_ = now + move_ms; }
  /// `is_exhausted`: the reason of an end.
  outcome on_report(report_kind kind, bool is_exhausted, tick now);
  /// `has_given_way`: this node has done so before. It then accepts a tree that lacks actors with a
  /// backoff, because their cause is probably the same on all nodes.
  outcome on_subtree(std::uint64_t number, subtree_news::stage reached, bool has_given_way,
                     tick now);
  /// A tree that runs, and has found no other node in time, stays here.
  outcome on_time(tick now);

  /// Whether the last start that has ended was a failure.
  bool has_failed() const noexcept { return has_failed_; }
  /// Whether messages should wait for a move. That must end, because the tree's start may depend on
  /// one of them.
  bool expects_move(tick now) const noexcept { return moves_until_ && now < *moves_until_; }

 private:
  outcome fail_for_subtree(tick now) noexcept;
  outcome check_start(tick now) noexcept;

  bool is_running_ = false, has_failed_ = false;
  bool has_subtree_ended_ = false;  ///< in this incarnation
  std::set<std::uint64_t> awaited_, missing_;
  std::optional<tick> exhausted_at_, moves_until_;
  tick distrusted_until_ = 0;  ///< after a relapse, a start proves nothing
};

}  // namespace coppice::detail
