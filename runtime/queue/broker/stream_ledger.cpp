// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>

#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

void stream_ledger::update(const stream_sync& request) {
  using enum stream_sync::step;
  // A claim has the committed offset, but no timestamps of the records before it.
  if (request.what != claim) advance(request.finished);
  row_.newest_ms = std::max(row_.newest_ms, request.newest_ms);
  if (request.what == claim) {
    if (row_.start < 0 || request.finished < row_.start) row_.start = request.finished;
    // One crash has many causes. After a second one among the same records, the store's search for
    // poison messages takes over.
    if (const std::uint64_t before = std::exchange(row_.owner, request.owner);
        before != 0 && before != request.owner) {
      const std::int64_t start = std::max(row_.finished, request.finished);
      if (start < std::exchange(row_.suspect_until, start + stream_window))
        row_.via_store_until = row_.suspect_until;
    }
    if (!open_.empty()) row_.via_store_until = std::max(row_.via_store_until, *open_.rbegin() + 1);
  }
  if (request.owner != row_.owner) return;
  if (request.what == caught_up) row_.suspect_until = row_.via_store_until = 0;
  if (request.what == release) row_.owner = 0;
}

void stream_ledger::advance(std::int64_t finished) {
  if (finished <= row_.finished) return;
  auto at = open_.lower_bound(std::exchange(row_.finished, finished));
  if (at != open_.begin()) --at;
  for (; at != open_.end() && *at < finished; ++at) report_gap_after(*at);
}

void stream_ledger::open(std::int64_t offset, std::uint32_t key) {
  open_.insert(offset);
  rekey(partition_schedule::no_key, key);
}

void stream_ledger::settle(std::int64_t offset, std::uint32_t key) {
  open_.erase(offset);
  if (const auto after = open_.lower_bound(offset); after != open_.begin())
    report_gap_after(*std::prev(after));
  rekey(key, partition_schedule::no_key);
}

void stream_ledger::rekey(std::uint32_t from, std::uint32_t to) {
  if (to != partition_schedule::no_key) ++open_by_bucket_[key_filter::bucket_of(to)];
  if (from == partition_schedule::no_key) return;
  const auto bucket = open_by_bucket_.find(key_filter::bucket_of(from));
  if (--bucket->second == 0) open_by_bucket_.erase(bucket);
}

// A record from `finished` on may still move to the store, so it does not count as settled.
stream_ledger::range stream_ledger::gap_after(std::int64_t after) const {
  const auto next = open_.upper_bound(after);
  const std::int64_t end = next == open_.end() ? row_.finished : std::min(*next, row_.finished);
  return {delivery_number(after) + 1, delivery_number(end) - 1};
}

void stream_ledger::report_gap_after(std::int64_t after) {
  constexpr std::size_t max_unreported = 1'024;
  const auto [from, to] = gap_after(after);
  if (from <= to && unreported_.ranges.size() < max_unreported) unreported_.add(from, to);
}

/// The newest gaps are always included, because a stream may have several consumers. The others
/// are reported once, and then repeated in turn, because a report may be lost.
std::vector<stream_ledger::range> stream_ledger::next_report() {
  constexpr std::size_t newest = 4, most = 16;
  std::vector<range> report;
  if (open_.empty()) {
    unreported_ = {};
    return report;
  }
  const auto add = [&](std::int64_t after) {
    if (const range gap = gap_after(after); gap.first <= gap.second) report.push_back(gap);
  };
  auto at = open_.lower_bound(row_.finished);
  for (std::size_t i = 0; i < newest && at != open_.begin(); ++i) add(*--at);
  if (at != open_.begin()) {
    const auto next = open_.upper_bound(swept_);
    add(swept_ = next == open_.end() || *next >= *at ? *open_.begin() : *next);
  }
  unreported_.remove(0, delivery_number(*open_.begin()));
  for (auto& ranges = unreported_.ranges; !ranges.empty() && report.size() < most;
       ranges.pop_back())
    report.emplace_back(ranges.back().from, ranges.back().to);
  return report;
}

// The epoch rises whenever a record is settled, be it in the store or by a direct delivery.
delivery_progress stream_ledger::progress(std::uint64_t departures) {
  return {.floor = delivery_number(open_.empty() ? row_.finished
                                                 : std::min(*open_.begin(), row_.finished)),
          .epoch = departures + static_cast<std::uint64_t>(row_.finished),
          .settled = next_report()};
}

stream_state stream_ledger::state(std::uint64_t departures) {
  delivery_progress told = progress(departures);
  stream_state now{.finished = row_.finished,
                   .newest_ms = row_.newest_ms,
                   .via_store_until = row_.via_store_until,
                   .oldest_open = open_.empty() ? -1 : *open_.begin(),
                   .epoch = told.epoch,
                   .settled = std::move(told.settled),
                   .start = row_.start};
  for (const auto& [bucket, count] : open_by_bucket_) now.blocked.add_bucket(bucket);
  return now;
}

}  // namespace coppice::detail
