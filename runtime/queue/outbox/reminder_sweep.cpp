// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/reminder_sweep_private.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/outbox/inbox_message_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// A reminder that is ahead by less than this is only late by as much.
constexpr std::int64_t tolerated_lead_ms = 1'000;

}  // namespace

std::optional<store::look> reminder_sweep::question(tick now, std::int64_t wall) {
  if (is_reading_) return std::nullopt;
  if (std::exchange(clock_offset_, wall - now) > wall - now + tolerated_lead_ms) {
    cursor_.clear();  // the clock was set back
    next_read_ = now;
  }
  if (now < next_read_) return std::nullopt;
  if (cursor_.empty()) cursor_ = key_at_time(prefix_, wall + tolerated_lead_ms);
  is_reading_ = true;
  return store::look{{}, page_rows_, cursor_, end_of_prefix(prefix_), !reads_values_};
}

std::vector<store::piece> reminder_sweep::take(const store::record& page, tick now,
                                               std::int64_t wall) {
  constexpr tick pause_between_pages = 100;
  is_reading_ = false;
  if (page.rows.empty()) {
    // The clock that has written what this pass found may still be ahead.
    pause_ =
        std::exchange(has_found_, false) ? shortest_pause : std::min(2 * pause_, longest_pause_);
    next_read_ = now + pause_;
    cursor_.clear();
    reads_values_ = false;
    return {};
  }
  const std::int64_t limit = wall + tolerated_lead_ms;
  const auto is_from_future = [&](const store::piece& row) {
    return nonce_in_key(row.key, prefix_) / 1'000 > static_cast<std::uint64_t>(limit);
  };
  if (!std::exchange(reads_values_, false) &&
      std::any_of(page.rows.begin(), page.rows.end(), is_from_future)) {
    reads_values_ = true;
    return {};
  }
  std::vector<store::piece> ahead;
  for (const store::piece& row : page.rows) {
    outbox_row stored;
    if (!is_from_future(row) || !read_value(row.value, stored) || stored.messages.empty()) continue;
    if (stored_message x; read_value(stored.messages.front().body, x) &&
                          is_too_far_ahead(x, time_in_key(row.key, prefix_), limit))
      ahead.push_back(row);
  }
  has_found_ = has_found_ || !ahead.empty();
  cursor_ = page.rows.back().key + '\0';
  next_read_ = now + pause_between_pages;
  return ahead;
}

}  // namespace coppice::detail
