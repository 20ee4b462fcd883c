// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <cstdint>
#include <optional>
#include <set>

namespace coppice::detail {

/// Decides whether a singleton's start has succeeded or failed. It has succeeded when the singleton
/// runs, and so do the subtrees that it has spawned during its start. Pure.
class singleton_progress {
 public:
  enum class outcome : std::uint8_t { open, started, failed };
  /// If its subtrees give up twice within this time, they cannot run here.
  static constexpr tick relapse_ms = 10'000;

  /// `is_exhausted`: the reason of an end.
  outcome on_report(report_kind kind, bool is_exhausted, tick now);
  /// `has_given_way`: this node has done so before. It then accepts a tree that lacks actors with a
  /// backoff, because their cause is probably the same on all nodes.
  outcome on_subtree(std::uint64_t number, subtree_news::stage reached, bool has_given_way,
                     tick now);

  /// Whether the last start that has ended was a failure.
  bool has_failed() const noexcept { return culprit_ != culprit::none; }
  bool has_failed_subtree() const noexcept { return culprit_ == culprit::subtree; }

 private:
  enum class culprit : std::uint8_t { none, singleton, subtree };

  outcome fail(culprit cause) noexcept;
  outcome check_start(tick now) noexcept;

  bool is_running_ = false, has_subtree_ = false;
  culprit culprit_ = culprit::none;
  std::set<std::uint64_t> awaited_, missing_;
  std::optional<tick> exhausted_at_;
  tick distrusted_until_ = 0;  ///< after a relapse, a start proves nothing
};

}  // namespace coppice::detail
