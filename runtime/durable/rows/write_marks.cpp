// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/write_marks.hpp>

#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>

#include <atomic>
#include <utility>

namespace coppice::detail {

namespace {

/// Without other writers, no fill can begin until this process has ended, so one period is enough.
std::uint64_t mark_period(write_marks::moment at) noexcept {
  return at.has_other_writers ? 2 + static_cast<std::uint64_t>(at.now / write_mark::period_ms) : 1;
}

}  // namespace

void write_marks::on_write(const group_rows& group, moment at, store::change& commit) {
  sent_period_ = mark_period(at);
  if (group.marked_periods[at.shard].load(std::memory_order_relaxed) != sent_period_)
    commit.pieces.push_back(group.mark(sent_period_));
}

std::optional<store::change> write_marks::on_reply(const group_rows& group, moment at,
                                                   result<store::written>& reply) {
  if (late_reply_) {
    reply = *late_reply_;
    late_reply_.reset();
  } else if (mark_period(at) > sent_period_ + 1) {
    late_reply_ = reply;  // also an error, because an earlier attempt may have been written
    return catalog_change({group.mark(mark_period(at))});
  }
  const std::uint64_t period = std::exchange(sent_period_, 0);
  std::atomic<std::uint64_t>& marked = group.marked_periods[at.shard];
  if (reply && reply->version != 0 && marked.load(std::memory_order_relaxed) < period)
    marked = period;
  return std::nullopt;
}

std::optional<store::change> write_marks::on_inherited_commit(const group_rows& group, moment at,
                                                              tick sent_at) {
  const bool is_late = at.has_other_writers && at.now - sent_at > write_mark::period_ms;
  if (!is_late || std::exchange(has_marked_inherited_, true)) return std::nullopt;
  return catalog_change({group.mark(mark_period(at))});
}

}  // namespace coppice::detail
