// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/offsets_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail::kafka {

namespace {

constexpr std::string_view generation_prefix = "coppice-generation=";

}  // namespace

std::string commit_metadata(std::uint32_t generation) {
  return std::string{generation_prefix} + std::to_string(generation);
}

std::optional<std::int64_t> usable_offset(std::int64_t committed, std::string_view metadata,
                                          std::uint32_t generation) {
  if (committed < 0) return std::nullopt;
  if (metadata.starts_with(generation_prefix) && metadata != commit_metadata(generation))
    return std::nullopt;
  return committed;
}

std::uint64_t partition_lag(std::int64_t start, std::int64_t end,
                            std::optional<std::int64_t> committed) {
  const std::int64_t from = committed && *committed <= end ? std::max(*committed, start) : start;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(end - from, 0));
}

void stall_tracker::on_measured(std::int32_t partition, std::optional<std::int64_t> committed,
                                std::uint64_t lag, time_point now) {
  stall& known = stalls_.try_emplace(partition, stall{committed, now, now}).first->second;
  known = {committed, known.committed == committed ? known.first : now, now};
  if (lag == 0) stalls_.erase(partition);
}

std::chrono::milliseconds stall_tracker::longest(bool with_unread) const {
  time_point::duration found{};
  for (const auto& [partition, each] : stalls_)
    if (each.committed || with_unread) found = std::max(found, each.last - each.first);
  return std::chrono::duration_cast<std::chrono::milliseconds>(found);
}

bool cursor::accept(std::int64_t offset, std::int64_t timestamp) noexcept {
  if (offset == last_offset_ && timestamp == last_timestamp_) return false;
  last_offset_ = offset;
  last_timestamp_ = timestamp;
  expected_ = offset + 1;
  return true;
}

void cursor::seek(std::int64_t offset) noexcept {
  *this = cursor{offset};
  after_seek_ = offset;
}

std::optional<std::int64_t> cursor::repeat_seek(std::int64_t offset) noexcept {
  if (after_seek_ && gap_before(offset) && std::exchange(after_seek_, offset) != offset)
    return expected_;
  after_seek_.reset();
  return std::nullopt;
}

}  // namespace coppice::detail::kafka
