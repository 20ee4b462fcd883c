// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/block_log.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/failed_messages_private.hpp>
#include <coppice/runtime/queue/partition_policy_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/options.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Reads a partition's rows page by page when the partition starts; see docs/internals/queues.md.
/// Pure: the caller sends the requests.
class partition_loader {
 public:
  struct contents {
    std::map<std::uint64_t, partition_schedule::event> messages;
    failed_messages failed;
    std::map<std::uint64_t, std::uint32_t> dead_letters;  ///< with the time of death, in seconds
    std::vector<store::piece> notes;  ///< origins of dead letters, streams and release notes
  };

  /// `prefix` begins the keys of all rows. The references must outlive the loader.
  partition_loader(std::string prefix, const queue_options& spec, const partition_policy& policy,
                   block_log& blocks, std::uint32_t rows_per_page)
      : prefix_(std::move(prefix)),
        spec_(spec),
        policy_(policy),
        blocks_(blocks),
        rows_per_page_(rows_per_page) {}

  bool is_complete() const noexcept { return stage_ == stage::complete; }
  /// Empty when it is complete.
  std::optional<store::look> next_request() const;
  /// `wall_now` is in milliseconds since 1970.
  void take(const store::record& page, tick now, std::int64_t wall_now);
  /// With the dead letters.
  std::size_t message_count() const noexcept {
    return found_.messages.size() + found_.dead_letters.size();
  }
  contents release() { return std::move(found_); }

 private:
  enum class stage : std::uint8_t { retries, blocks, dead_letters, notes, complete };

  void add(const event_row& e, tick due);
  void take_retry(std::uint64_t number, const std::string& value, tick now, std::int64_t wall_now);

  const std::string prefix_;
  const queue_options& spec_;
  const partition_policy& policy_;
  block_log& blocks_;
  const std::uint32_t rows_per_page_;
  stage stage_ = stage::retries;
  std::string next_key_;  ///< empty: the first of this stage
  contents found_;
};

}  // namespace coppice::detail
