// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/topic/topic_admin_private.hpp>

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// The ids that running nodes serve.
struct served_ids {
  std::set<std::string> queues{};
  std::set<std::string> groups{};  ///< of any kind, including topics

  bool has_receiver(const std::string& id) const {
    return queues.contains(id) || groups.contains(id);
  }
  bool operator==(const served_ids&) const = default;
};

/// Names that lead nowhere, usually after a rename.
struct queue_findings {
  std::set<std::string> unserved;  ///< have messages in the store, and no running node serves them
  std::set<std::string> unmatched;  ///< `[[queue]]` entries that name no queue
  std::set<subscription_name> subscriptions;  ///< are stored, and no running node serves them
  std::set<subscription_name> removals;  ///< have begun and not ended
  /// Have outbox rows, reminders or messages in their inbox, and no running node serves them.
  std::set<std::string> receivers;

  void erase_served(const served_ids& served);
  std::vector<std::string> sentences() const;
};

/// One scan of the store for such names. It skips the rest of a name's rows as soon as it has a
/// verdict, so its cost does not depend on backlogs. Pure.
class queue_survey {
 public:
  explicit queue_survey(served_ids served);

  /// Nothing: the scan is complete.
  std::optional<store::look> question() const;
  void take(const store::record& answer);
  const queue_findings& found() const noexcept { return found_; }

 private:
  /// Returns whether the other rows of `id` can be skipped.
  bool examine(const std::string& id, const std::string& key);

  served_ids served_;
  std::set<std::string> inboxes_;  ///< of what is served; nodes add them only when needed
  std::size_t root_ = 0;  ///< the index of the range that is being scanned
  std::string cursor_;
  std::set<subscription_name> stored_;
  std::set<std::string> subscribed_;  ///< the queues of subscriptions and of removals
  queue_findings found_;
};

/// The id of the receiver whose inbox this queue is. Nothing: it is not an inbox.
std::optional<std::string> owner_of_inbox(const std::string& queue);

}  // namespace coppice::detail
