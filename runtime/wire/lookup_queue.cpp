// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/lookup_queue_private.hpp>

namespace coppice::wire {

void lookup_queue::add(const std::string& host) {
  if (running_.contains(host) || is_waiting(host)) return;
  const auto known = ranks_.find(host);
  const position at{known == ranks_.end() ? rank::unknown : known->second, ++arrivals_};
  waiting_.emplace(at, host);
  positions_.emplace(host, at);
}

void lookup_queue::cancel(const std::string& host) {
  if (const auto entry = positions_.extract(host)) waiting_.erase(entry.mapped());
}

std::optional<std::string> lookup_queue::next() const {
  if (waiting_.empty()) return std::nullopt;
  const auto& [at, host] = *waiting_.begin();
  if (running() >= limit_for(at.first)) return std::nullopt;
  return host;
}

void lookup_queue::on_started(const std::string& host) {
  cancel(host);
  running_.insert(host);
}

void lookup_queue::on_finished(const std::string& host, bool was_answered) {
  running_.erase(host);
  if (ranks_.size() >= max_remembered && !ranks_.contains(host)) ranks_.clear();
  ranks_[host] = was_answered ? rank::answered : rank::unanswered;
}

std::size_t lookup_queue::limit_for(rank of) const noexcept {
  if (of == rank::answered) return limits_.answered;
  return of == rank::unknown ? limits_.unknown : limits_.unanswered;
}

}  // namespace coppice::wire
