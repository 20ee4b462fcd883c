// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_scan_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

/// The lowest and highest number of the range that may be stored.
std::pair<std::uint64_t, std::uint64_t> entry_bounds(const collection_head& head,
                                                     const entry_range& range) {
  return {std::max(std::min(range.after, head.last) + 1, head.first),
          range.before == 0 ? head.last : std::min(range.before - 1, head.last)};
}

/// False: the store may have left out the next row for its size.
bool has_room_for_any_row(const std::vector<store::piece>& reply) {
  constexpr std::size_t longest_key = 4'096;  // with an engine's prefix
  std::size_t bytes = max_collection_row_bytes + longest_key;
  for (const store::piece& row : reply) bytes += row.key.size() + row.value.size();
  return bytes <= store::max_row_bytes / 4 * 3;
}

}  // namespace

result<void> check_page_limit(std::uint32_t limit) {
  if (limit >= 1 && limit <= row_scan::max_limit) return {};
  return invalid_request("`limit` must be from 1 to " + std::to_string(row_scan::max_limit));
}

row_scan::row_scan(std::string from, std::string to, std::uint32_t limit)
    : from_(std::move(from)), to_(std::move(to)), likely_end_(to_), limit_(limit) {}

row_scan row_scan::of_table(const std::string& prefix, const row_range& range) {
  std::string lowest = prefix + range.prefix, beyond = end_of_prefix(lowest);
  if (!range.after.empty()) lowest = std::max(lowest, prefix + range.after + '\0');
  if (!range.before.empty()) beyond = std::min(beyond, prefix + range.before);
  return {std::move(lowest), std::move(beyond), range.limit};
}

/// The store scans forwards only, but the numbers have no gaps.
row_scan row_scan::of_journal(const std::string& prefix, const collection_head& head,
                              const entry_range& range) {
  auto [low, high] = entry_bounds(head, range);
  const bool is_backward = range.newest_first || range.before != 0;
  if (is_backward && high >= range.limit) low = std::max(low, high - range.limit + 1);
  row_scan scan{prefix + ordered_integer(low), prefix + ordered_integer(high) + '\0', range.limit};
  scan.likely_end_ = std::min(scan.to_, prefix + ordered_integer(low + range.limit + 1));
  if (is_backward) scan.newest_ = high;
  return scan;
}

row_scan row_scan::merged(std::vector<row_scan> parts) {
  if (parts.size() == 1) return std::move(parts.front());
  row_scan whole{parts.front().to_, parts.front().to_, parts.front().limit_};
  std::string last = whole.to_;  // beyond it, some shard may have rows that were not read
  std::vector<store::piece> all;
  for (row_scan& part : parts) {
    if (part.has_more_) last = std::min(last, part.rows_.back().key);
    std::ranges::move(part.rows_, std::back_inserter(all));
  }
  std::ranges::sort(all, {}, &store::piece::key);
  for (store::piece& row : all)
    if (row.key <= last) whole.add(std::move(row));
  whole.has_more_ = whole.has_more_ || last != whole.to_;
  return whole;
}

void row_scan::overlay(const std::vector<const store::piece*>& uncommitted) {
  for (const store::piece* const row : uncommitted) {
    overlay_.emplace_hint(overlay_.end(), row->key, row->value);
    if (row->value.empty()) ++deletions_;
  }
}

/// One row beyond the page shows that there are more, and the overlay may erase some.
std::uint32_t row_scan::rows_to_ask() const noexcept {
  return static_cast<std::uint32_t>(limit_ + 1 - rows_.size() +
                                    std::min<std::size_t>(deletions_, max_limit));
}

std::optional<store::look> row_scan::question() const {
  if (is_complete()) return std::nullopt;
  return store::look{{}, rows_to_ask(), from_, likely_end_};
}

void row_scan::add(store::piece row) {
  if (has_more_ || row.value.empty()) return;
  bytes_ += row.key.size() + row.value.size();
  has_more_ = rows_.size() == limit_ || (bytes_ > store::max_row_bytes && !rows_.empty());
  if (!has_more_) rows_.push_back(std::move(row));
}

void row_scan::take(std::vector<store::piece> stored) {
  auto own = overlay_.lower_bound(from_);
  const bool is_all = stored.size() < rows_to_ask() && has_room_for_any_row(stored);
  from_ = is_all ? likely_end_ : stored.back().key + '\0';
  likely_end_ = to_;
  for (store::piece& row : stored) {
    for (; own != overlay_.end() && own->first < row.key; ++own) add({own->first, own->second});
    if (own == overlay_.end() || own->first != row.key) add(std::move(row));
  }
  for (; own != overlay_.end() && own->first < from_; ++own) add({own->first, own->second});
  if (!has_more_ || newest_ == 0) return;
  // The entries are too large for one page, which has to keep the newest.
  from_ = to_.substr(0, to_.size() - ordered_integer_bytes - 1) +
          ordered_integer(newest_ - rows_.size() + 1);
  limit_ = static_cast<std::uint32_t>(rows_.size());
  rows_.clear();
  bytes_ = 0;
  has_more_ = false;
}

page_summary row_scan::finish_journal(const collection_head& head, const entry_range& range) {
  const auto [low, high] = entry_bounds(head, range);
  // Trimming may have overtaken the scan between two reads.
  std::uint64_t oldest = has_more_ ? ordered_bits(rows_.back().key) + 1 : high + 1;
  auto kept = rows_.end();
  for (; kept != rows_.begin() && ordered_bits(std::prev(kept)->key) + 1 == oldest; --oldest)
    --kept;
  rows_.erase(rows_.begin(), kept);

  page_summary page{head.last, has_more_, oldest - 1 > range.after};
  if (head.generation != 0) page.generation = hex_of(head.generation);
  if (newest_ == 0) return page;
  page.has_more = rows_.size() == limit_ && oldest > low;
  page.is_trimmed = page.is_trimmed && !page.has_more;
  std::ranges::reverse(rows_);
  return page;
}

}  // namespace coppice::detail
