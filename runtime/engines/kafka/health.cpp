// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/health_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail::kafka {

void health::answered(std::string topic_error) {
  silent_since_.reset();
  connection_error_.clear();
  denied_ = false;
  failed_probes_ = topic_error.empty() ? 0 : std::min(failed_probes_ + 1, 2);
  // A broker that has just started can report a topic as missing.
  if (failed_probes_ != 1 || !known_) outage_ = std::move(topic_error);
  known_ = true;
}

void health::unanswered(time_point now, bool silent, std::string reason) {
  if (!silent_since_) silent_since_ = now;
  if (silent && now - *silent_since_ < silence_limit) return;
  failed_probes_ = std::min(failed_probes_ + 1, 2);
  if (failed_probes_ < 2 && !silent && !(denied_ && !known_)) return;
  known_ = true;
  outage_ = connection_error_.empty() ? std::move(reason) : connection_error_;
}

void health::connection_failed(std::string reason, bool denied) {
  // Keeping the first of its kind stops the reason from alternating between the brokers.
  if (!connection_error_.empty() && (denied_ || !denied)) return;
  connection_error_ = std::move(reason);
  denied_ = denied;
}

void health::leaderless(time_point now, std::string reason) {
  if (leaderless_.empty()) leaderless_since_ = now;
  leaderless_ = std::move(reason);
}

void health::publish_confirmed() {
  answered({});
  publish_error_.clear();
}

void health::publish_failed(time_point now, std::string reason) {
  publish_failed_at_ = now;
  publish_error_ = std::move(reason);
}

void health::replicas_lacking(time_point now, std::int32_t partition, std::string reason) {
  shortages_.try_emplace(partition, shortage{now, now, std::move(reason)}).first->second.last = now;
}

void health::replicas_probed(time_point now, std::int32_t partition, int in_sync, int assigned) {
  const auto found = shortages_.find(partition);
  if (found == shortages_.end()) return;
  const bool has_grown = in_sync > std::exchange(found->second.in_sync, in_sync).value_or(in_sync);
  if (has_grown || (in_sync >= assigned && now >= found->second.last + hold_time))
    shortages_.erase(found);
}

std::optional<std::string> health::problem(time_point now) const {
  for (const std::string* reason : {&outage_, &stall_, &consumer_error_})
    if (!reason->empty()) return *reason;
  if (!leaderless_.empty() && now >= leaderless_since_ + election_limit) return leaderless_;
  for (const auto& [partition, each] : shortages_)
    if (each.last - each.first >= shortage_limit) return each.reason;
  if (!publish_error_.empty() && now < publish_failed_at_ + hold_time) return publish_error_;
  if (!known_) return std::nullopt;
  return std::string{};
}

}  // namespace coppice::detail::kafka
