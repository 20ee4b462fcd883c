// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/outbox_adoption.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <algorithm>
#include <cstddef>

namespace coppice::detail {

void outbox_adoption::on_notified() noexcept {
  if (state_ == state::idle) state_ = state::wanted;
  if (state_ == state::running) state_ = state::running_and_wanted;
}

bool outbox_adoption::is_scan_due(tick now) const noexcept {
  if (source_.prefix.empty()) return false;
  return state_ == state::wanted || (next_due() != 0 && next_due() <= now);
}

store::look outbox_adoption::begin_scan(std::int64_t until) {
  state_ = state::running;
  return {{},
          source_.min_rows + added_rows_,
          source_.prefix,
          source_.is_timed ? key_at_time(source_.prefix, until) : end_of_prefix(source_.prefix)};
}

void outbox_adoption::take(const store::record& page, tick now, std::int64_t wall,
                           const std::function<bool(const store::piece&)>& adopt) {
  bool again = state_ == state::running_and_wanted;
  std::uint32_t adopted = 0;
  std::size_t bytes = 0;
  next_row_due_ = 0;
  for (const store::piece& row : page.rows) {
    if (const std::int64_t due = source_.is_timed ? time_in_key(row.key, source_.prefix) : 0;
        due > wall) {
      next_row_due_ = now + (due - wall);
      break;
    }
    if (!adopt(row)) {
      again = true;
      break;
    }
    ++adopted;
    bytes += row.value.size();
  }
  const bool was_cut_short =
      adopted == source_.min_rows + added_rows_ || bytes > store::max_row_bytes / 8;
  added_rows_ = was_cut_short ? std::min(3 * adopted, source_.max_added_rows) : added_rows_ / 2;
  state_ = again || was_cut_short ? state::wanted : state::idle;
}

}  // namespace coppice::detail
