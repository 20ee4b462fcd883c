// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

/// librdkafka has no callback for a new epoch or for a batch that it retries, but its debug log
/// reports both before it acts. These lines are the same in all releases from 2.0.0 to 2.15.0.
namespace coppice::detail::kafka {

/// The value of the property `debug` that enables the lines.
inline constexpr const char* producer_log_contexts = "eos,msg";

enum class epoch_step {
  draining,  ///< the epoch will change when no request is in flight
  assigned  ///< records are sent under a new producer id or epoch from now on
};
std::optional<epoch_step> parse_epoch_step(std::string_view facility, std::string_view line);

/// A produce request that has failed, whether or not librdkafka retries it.
struct batch_error {
  std::int32_t partition = 0;
  /// The leader may have appended the batch, whatever status librdkafka gives its records. For
  /// example, a leader that is replaced after the append answers NOT_LEADER_FOR_PARTITION.
  bool hides_append = false;
  bool lacks_replicas = false;  ///< the partition has fewer than `min.insync.replicas`
};
std::optional<batch_error> parse_batch_error(std::string_view facility, std::string_view line);

}  // namespace coppice::detail::kafka
