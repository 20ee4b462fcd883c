// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/singleton_progress_private.hpp>

#include <utility>

namespace coppice::detail {

singleton_progress::outcome singleton_progress::on_report(report_kind kind, bool is_exhausted,
                                                          tick now) {
  if (kind == report_kind::constructed) return outcome::open;
  is_running_ = kind == report_kind::started;
  if (is_running_) return check_start(now);
  awaited_.clear();
  missing_.clear();
  const bool has_tree_given_up = std::exchange(has_subtree_, false) && is_exhausted;
  if (kind == report_kind::start_failed) return fail(culprit::singleton);
  if (!has_tree_given_up) return outcome::open;
  const std::optional<tick> before = std::exchange(exhausted_at_, now);
  if (!before || now - *before >= relapse_ms) return outcome::open;
  distrusted_until_ = now + relapse_ms;
  return fail(culprit::subtree);
}

singleton_progress::outcome singleton_progress::on_subtree(std::uint64_t number,
                                                           subtree_news::stage reached,
                                                           bool has_given_way, tick now) {
  using enum subtree_news::stage;
  switch (reached) {
    case awaited:
      has_subtree_ = true;
      awaited_.insert(number);
      break;
    case failed: return awaited_.contains(number) ? fail(culprit::subtree) : outcome::open;
    case missing:
      if (awaited_.empty() || has_given_way) break;
      missing_.insert(number);
      return fail(culprit::subtree);
    case settled:
      if (awaited_.erase(number) + missing_.erase(number) > 0) return check_start(now);
      break;
  }
  return outcome::open;
}

singleton_progress::outcome singleton_progress::fail(culprit cause) noexcept {
  culprit_ = cause;
  return outcome::failed;
}

singleton_progress::outcome singleton_progress::check_start(tick now) noexcept {
  if (!is_running_ || !awaited_.empty() || !missing_.empty()) return outcome::open;
  culprit_ = culprit::none;
  return now < distrusted_until_ ? outcome::open : outcome::started;
}

}  // namespace coppice::detail
