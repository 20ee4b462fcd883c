// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/topic/subscription_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/fault_switches.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Lists and removes the stored subscriptions of topics, for `coppice topic`.
namespace coppice::detail {

/// The commit that deletes `u/<topic>/<queue>` moves its value to `ur/<topic>/<queue>`, where it
/// stays until the subscription's messages are deleted. An interrupted removal can thus be
/// repeated, and a mistyped name cannot delete the rows of another receiver.
inline constexpr std::string_view removal_root = "ur/";

struct subscription_name {
  std::string topic, queue;

  bool operator==(const subscription_name&) const = default;
  bool operator<(const subscription_name& other) const {
    return topic != other.topic ? topic < other.topic : queue < other.queue;
  }
};
/// `key` is below `subscription_root` or `removal_root`. Nothing: it is malformed.
std::optional<subscription_name> subscription_in_key(std::string_view key);
/// The command that removes a subscription.
std::string removal_command(const subscription_name& name);
/// Whether a key below `q/` belongs to a message or a dead letter.
bool is_message_row(std::string_view key);

/// Does its I/O through the functions that it is given, which block. For one thread at a time.
class topic_admin {
 public:
  struct access {
    std::function<result<store::record>(store::look)> read;
    std::function<result<store::written>(store::change)> write;
    std::function<std::chrono::milliseconds()> now;  ///< monotonic
  };
  struct listed {
    subscription_name name;
    bool is_being_removed = false;
    std::uint64_t waiting = 0;  ///< messages in outbox rows
    bool has_more = false;  ///< the count has stopped at its limit
  };
  struct progress {
    bool is_done = false;
    std::chrono::milliseconds wait{0};  ///< before the next call
    std::uint64_t discarded = 0;  ///< messages in the outbox rows that this call has deleted
    bool keeps_rows = false;  ///< when done: the queue has other senders, so nothing was deleted
  };

  /// Until no partition adds rows any more: its cache expires, and its last commit ends.
  static constexpr std::chrono::milliseconds settle_time{subscription_cache_ms + 2'000};
  static constexpr std::uint32_t max_counted_rows = 10'000;  ///< of one subscription

  explicit topic_admin(access to, fault_switches rules = {}) : to_(std::move(to)), rules_(rules) {}

  /// Sorted by name.
  result<std::vector<listed>> list() const;
  /// Does about half a second's work of a removal; call it until it is done. The caller has checked
  /// that no node declares the subscription. `queue_is_used`: a node still has a receiver with the
  /// queue's id. `not_found`: there is no such subscription; `running`: it was stored again.
  result<progress> remove(const subscription_name& name, bool queue_is_used);

 private:
  struct stored {
    bool is_being_removed = false;
    std::string value{};
  };
  using subscriptions = std::map<subscription_name, stored>;

  result<subscriptions> read_all() const;
  result<void> count_waiting(listed& of, std::uint32_t& rows_left) const;
  result<void> begin_removal(const subscription_name& name) const;
  /// Fails unless the subscription's record is absent.
  result<void> delete_rows(const subscription_name& name, std::vector<store::piece> rows) const;
  result<progress> discard_rows(const subscription_name& name, const std::string& prefix) const;

  access to_;
  fault_switches rules_;
  /// When this object first saw each unfinished removal, and the removed record's value.
  std::map<subscription_name, std::pair<std::chrono::milliseconds, std::string>> seen_;
};

}  // namespace coppice::detail
