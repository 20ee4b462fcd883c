// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/message_content_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

/// Lists the messages of a queue for operators. The partitions say which rows hold the messages,
/// and the listing reads those rows. It is no snapshot: a message that moves meanwhile is left out.
namespace coppice::detail {

/// How a listing reaches the cluster. The calls block.
struct inspection_access {
  core& home;
  std::function<result<store::record>(store::look)> read;
  std::function<result<queue_report>(queue_question)> ask;
  std::function<bool()> is_out_of_time;  ///< the listing then returns what it has
  std::int64_t wall_now = 0;  ///< in milliseconds since 1970, like all times below
  std::size_t shards = 1;
  /// Used only if there are several.
  std::function<result<store::record>(std::size_t shard, store::look)> read_shard{};
};

struct listed_message {
  enum class stage : std::uint8_t {
    scheduled,  ///< a reminder that no inbox has taken yet
    in_outbox,
    queued,  ///< it has not failed yet
    in_flight,
    awaiting_retry,
    dead_letter
  };
  stage is = stage::queued;
  std::string queue{};
  std::uint64_t number = 0;  ///< see `letter_number`; 0: it is not in the queue yet
  message_content content{};
  std::int64_t enqueued = 0, failing_since = 0, next_attempt = 0;  ///< 0: it has none
  std::int64_t due = 0;  ///< of a reminder
  std::uint32_t attempts = 0;
  std::vector<queue_cause> causes{};
  std::string payload{};  ///< as JSON; only if it was selected by its number
};

struct message_query {
  static constexpr std::uint32_t max_limit = 1'000;

  std::string queue;
  std::optional<std::string> key{};  ///< see `message_content`
  std::optional<std::string> sender{};  ///< its group and key, as in its record's key
  std::uint64_t number = 0;  ///< 0: any
  message_position after{};
  std::uint32_t limit = 100;  ///< for the messages that are examined
  bool with_dead_letters = false;

  queue_question question(queue_call::verb what) const;
};

struct message_page {
  /// Those that have failed come first. The messages of one key are in the order of delivery.
  std::vector<listed_message> messages{};
  std::optional<message_position> next{};  ///< `after` of the next page
  bool is_paused = false;
  std::string gap{};  ///< see `missing_partitions`
};

result<message_page> list_messages(const inspection_access& cluster, const message_query& query);

/// A sentence about the partitions that have not executed the query. Empty: all have.
std::string missing_partitions(const message_query& query, const queue_report& report);

}  // namespace coppice::detail
