// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deployment.hpp"

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <map>

namespace topology {

/// A queue, a subscription or an inbox.
struct queue_info {
  std::string id;
  std::string receiver;  ///< the id in the keys of the rows that it adopts
  std::size_t attempts = 0;
  std::uint64_t most = 0;
  std::size_t first_node = 0;
  bool is_stuck = false;

  bool is_inbox() const { return id != receiver; }
};

/// In the order in which messages pass them.
inline std::vector<queue_info> queues_in(const plan& p) {
  std::vector<queue_info> all;
  for (const stage& s : p.stages) {
    if (p.uses_outbox() && (s.is_durable() || s.kind == part::topic))
      all.push_back(
          {s.id + ".inbox", s.id, s.group.inbox.retry.max_attempts, s.group.inbox.capacity});
    if (p.uses_outbox() && s.broker_partitions > 0)
      all.push_back({s.id + ".inbox", s.id, inbox_options{}.retry.max_attempts, s.queue.capacity});
    if (s.has_queue())
      all.push_back({s.queue.id, s.queue.id, s.queue.retry.max_attempts, s.queue.capacity});
    if (s.kind != part::topic) continue;
    for (const auto& [queue, first_node, work, is_stuck] : p.subscriptions)
      all.push_back(
          {queue.id, queue.id, queue.retry.max_attempts, queue.capacity, first_node, is_stuck});
  }
  return all;
}

/// Reads outbox rows and reminders directly from the store, which activates no actor.
class stored_rows {
 public:
  stored_rows(deployment& target, const std::vector<queue_info>& queues)
      : target_(target), queues_(queues) {}

  /// An inbox exists from its first message on.
  bool exists(const queue_info& q) const {
    return !q.is_inbox() || !keys_below(detail::actor_record_key(q.id, {}), 1).empty();
  }

  /// Describes a row for this receiver, or for any if its id is empty. Empty: there is none.
  std::string any_row_for(const std::string& receiver) const {
    for (const std::string root : {"o/", "w/"})
      if (const auto keys = keys_below(receiver.empty() ? root : root + receiver + '/', 1);
          !keys.empty())
        return "the row " + keys[0] + " remains";
    return {};
  }

  /// Describes a row that calls of this function have seen due for too long. Empty: there is none.
  /// Rows may wait for a queue that can be full.
  std::string stranded_row() {
    constexpr milliseconds longest_wait = 30s;
    const auto now = target_.run.now();
    for (const queue_info& q : queues_)
      for (const std::string& key : due_rows_for(q))
        if (now - due_since_.try_emplace(key, now).first->second > longest_wait)
          return "the row " + key + " is not adopted";
    return {};
  }

 private:
  std::vector<std::string> keys_below(const std::string& prefix, std::size_t most) const {
    std::vector<std::string> keys;
    for (std::size_t shard = 0; shard < target_.nodes.planned.shards; ++shard) {
      const auto& all = target_.nodes.store.records_of_shard(shard).all();
      for (auto at = all.lower_bound(prefix);
           keys.size() < most && at != all.end() && at->first.starts_with(prefix); ++at)
        keys.push_back(at->first);
    }
    return keys;
  }

  std::vector<std::string> due_rows_for(const queue_info& q) const {
    constexpr std::size_t most = 1'000;
    const bool can_be_full = q.most < queue_options{}.capacity;
    if (can_be_full && !q.is_inbox()) return {};
    std::vector<std::string> keys = keys_below(detail::outbox_prefix(q.receiver), most);
    if (can_be_full) return keys;
    const std::string reminders = detail::reminder_prefix(q.receiver);
    const std::int64_t now = target_.run[0].run().wall_time().time_since_epoch() / 1ms;
    for (std::string& key : keys_below(reminders, most))
      if (detail::time_in_key(key, reminders) <= now) keys.push_back(std::move(key));
    return keys;
  }

  deployment& target_;
  const std::vector<queue_info>& queues_;
  std::map<std::string, testing::simulation::span> due_since_;
};

}  // namespace topology
