// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

/// Pure rules for the offsets of one partition.
namespace coppice::detail::kafka {

/// The metadata that is committed with each offset.
std::string commit_metadata(std::uint32_t generation);

/// The offset at which the group continues; none if it starts from the beginning. An offset that
/// another generation has committed does not count. One that another program has committed does.
std::optional<std::int64_t> usable_offset(std::int64_t committed, std::string_view metadata,
                                          std::uint32_t generation);

/// A partition's committed offset, as one generation sees it.
struct group_offset {
  std::optional<std::int64_t> next{};  ///< see `usable_offset`
  /// An operator's tool or another program has committed it. Every generation would continue there,
  /// so the partition's owner commits it again with its own metadata.
  bool is_foreign = false;
};
group_offset read_group_offset(std::int64_t committed, std::string_view metadata,
                               std::uint32_t generation);

/// The offsets that the group has yet to process. An offset outside the log restarts at `start`.
std::uint64_t partition_lag(std::int64_t start, std::int64_t end,
                            std::optional<std::int64_t> committed);

/// Finds partitions whose committed offset stays where it is although they have a lag.
class stall_tracker {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  struct measurement {
    std::optional<std::int64_t> committed{};
    std::uint64_t lag = 0;
    std::int64_t end = 0;
    std::optional<std::int64_t> stable_end{};  ///< where the first open transaction begins
  };

  void on_measured(std::int32_t partition, const measurement& found, time_point now);
  /// See `partitioned_broker::stalled_for`.
  std::chrono::milliseconds longest(bool with_unread) const;
  /// See `partitioned_broker::stall_cause`.
  std::string cause(bool with_unread) const;

 private:
  struct stall {
    measurement latest;
    time_point first, last;
  };
  using by_partition = std::map<std::int32_t, stall>;

  /// Null if there is none.
  const by_partition::value_type* oldest(bool with_unread) const;

  by_partition stalls_;
};

/// Follows the offsets of fetched records, to tell deleted records from the gaps that compaction
/// and transaction markers leave.
class cursor {
 public:
  explicit cursor(std::optional<std::int64_t> committed) : expected_(committed) {}

  bool has_position() const noexcept { return expected_.has_value(); }
  /// The first offset that a record at `offset` would skip, if any.
  std::optional<std::int64_t> gap_before(std::int64_t offset) const noexcept {
    return expected_ && *expected_ < offset ? expected_ : std::nullopt;
  }
  /// False if this is the previous record again. librdkafka can repeat it when a cooperative
  /// rebalance pauses the partition.
  bool accept(std::int64_t offset, std::int64_t timestamp) noexcept;
  /// The consumer has read everything before `offset`, including transaction markers.
  void reached_end(std::int64_t offset) noexcept { expected_ = offset; }

  /// The consumer has asked librdkafka to continue at `offset`.
  void seek(std::int64_t offset) noexcept;
  /// Where to seek again instead of accepting a record or an end at `offset`, if anywhere. A seek
  /// is lost if the fetcher has not started, or if a pause follows it. So a gap after a seek counts
  /// only once a second seek has led to the same offset.
  std::optional<std::int64_t> repeat_seek(std::int64_t offset) noexcept;

 private:
  std::optional<std::int64_t> expected_;
  std::optional<std::int64_t> after_seek_;  ///< the offset that confirms the seek; none: no seek
  std::int64_t last_offset_ = -1, last_timestamp_ = 0;
};

}  // namespace coppice::detail::kafka
