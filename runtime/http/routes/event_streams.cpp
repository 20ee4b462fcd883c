// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/event_streams_private.hpp>

namespace coppice::http {

void event_streams::add(subject of, const std::shared_ptr<stream>& client) {
  const std::lock_guard lock{mutex_};
  if (open_.size() >= prune_at_) {
    std::erase_if(open_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_ = 2 * open_.size();
  }
  open_.emplace(std::move(of), client);
}

void event_streams::publish(const subject& of, const std::function<std::string()>& json) {
  const std::lock_guard lock{mutex_};
  auto [next, end] = open_.equal_range(of);
  const std::string record = next == end ? std::string{} : json();
  while (next != end) {
    const std::shared_ptr<stream> client = next->second.lock();
    if (client && client->push(record)) {
      ++next;
      continue;
    }
    if (client && !client->closed()) {
      too_slow_.add(1);
      client->disconnect();
    }
    next = open_.erase(next);
  }
}

void event_streams::end(std::size_t route) {
  const std::lock_guard lock{mutex_};
  for (auto next = open_.lower_bound({route, {}});
       next != open_.end() && next->first.first == route; next = open_.erase(next))
    if (const std::shared_ptr<stream> client = next->second.lock()) client->end();
}

}  // namespace coppice::http
