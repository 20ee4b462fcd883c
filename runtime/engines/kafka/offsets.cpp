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

group_offset read_group_offset(std::int64_t committed, std::string_view metadata,
                               std::uint32_t generation) {
  const auto next = usable_offset(committed, metadata, generation);
  return {next, next && !metadata.starts_with(generation_prefix)};
}

std::uint64_t partition_lag(std::int64_t start, std::int64_t end,
                            std::optional<std::int64_t> committed) {
  const std::int64_t from = committed && *committed <= end ? std::max(*committed, start) : start;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(end - from, 0));
}

void stall_tracker::on_measured(std::int32_t partition, const measurement& found, time_point now) {
  stall& known = stalls_.try_emplace(partition, stall{found, now, now}).first->second;
  known = {found, known.latest.committed == found.committed ? known.first : now, now};
  if (found.lag == 0) stalls_.erase(partition);
}

const stall_tracker::by_partition::value_type* stall_tracker::oldest(bool with_unread) const {
  const by_partition::value_type* found = nullptr;
  for (const auto& entry : stalls_) {
    const stall& each = entry.second;
    if ((each.latest.committed || with_unread) &&
        (!found || each.last - each.first > found->second.last - found->second.first))
      found = &entry;
  }
  return found;
}

std::chrono::milliseconds stall_tracker::longest(bool with_unread) const {
  const auto* const found = oldest(with_unread);
  if (!found) return {};
  return std::chrono::duration_cast<std::chrono::milliseconds>(found->second.last -
                                                               found->second.first);
}

std::string stall_tracker::cause(bool with_unread) const {
  const auto* const found = oldest(with_unread);
  if (!found) return {};
  const measurement& latest = found->second.latest;
  const std::string partition = "partition " + std::to_string(found->first);
  const std::int64_t stable_end = latest.stable_end.value_or(latest.end);
  if (static_cast<std::int64_t>(latest.lag) > latest.end - stable_end)
    return partition + " has records that no consumer has finished";
  return partition + " waits for another producer's open transaction, which begins at offset " +
         std::to_string(stable_end) + "; that producer must commit or abort it";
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
