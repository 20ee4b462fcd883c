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
  const bool has_tree_given_up = std::exchange(has_subtree_ended_, false) && is_exhausted;
  if (kind == report_kind::start_failed) {
    has_failed_ = true;
    return outcome::failed;
  }
  if (!has_tree_given_up) return outcome::open;
  const std::optional<tick> before = std::exchange(exhausted_at_, now);
  if (!before || now - *before >= relapse_ms) return outcome::open;
  distrusted_until_ = now + relapse_ms;
  return fail_for_subtree(now);
}

singleton_progress::outcome singleton_progress::on_subtree(std::uint64_t number,
                                                           subtree_news::stage reached,
                                                           bool has_given_way, tick now) {
  using enum subtree_news::stage;
  switch (reached) {
    case awaited: awaited_.insert(number); break;
    case failed:
      has_subtree_ended_ = true;
      return awaited_.contains(number) ? fail_for_subtree(now) : outcome::open;
    case missing:
      if (awaited_.empty() || has_given_way) break;
      missing_.insert(number);
      return fail_for_subtree(now);
    case gave_up: has_subtree_ended_ = true; break;
    case settled:
      if (awaited_.erase(number) + missing_.erase(number) > 0) return check_start(now);
      break;
  }
  return outcome::open;
}

singleton_progress::outcome singleton_progress::on_time(tick now) {
  if (!has_failed_ || expects_move(now)) return outcome::open;
  missing_.clear();
  return check_start(now);
}

singleton_progress::outcome singleton_progress::fail_for_subtree(tick now) noexcept {
  has_failed_ = true;
  if (!moves_until_) moves_until_ = now + move_ms;
  return outcome::failed;
}

singleton_progress::outcome singleton_progress::check_start(tick now) noexcept {
  if (!is_running_ || !awaited_.empty() || !missing_.empty() || now < distrusted_until_)
    return outcome::open;
  has_failed_ = false;
  moves_until_.reset();
  return outcome::started;
}

}  // namespace coppice::detail
