// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/member_monitor_private.hpp>

#include <algorithm>
#include <condition_variable>
#include <utility>

namespace coppice {

void member_monitor::start(const store::member_api& api, store::server_options with) {
  thread_ = std::jthread{[this, &api, with = std::move(with)](const std::stop_token& stop) mutable {
    // Each poll is a new connection, so a large cluster polls less often.
    const std::chrono::seconds interval{std::max<std::size_t>(1, with.nodes / 16)};
    with.stop = stop;
    std::condition_variable_any stopped;
    while (!stop.stop_requested()) {
      auto found = store::survey_members(api, with);
      std::unique_lock lock{mutex_};
      members_ = std::move(found);
      stopped.wait_for(lock, stop, interval, [] { return false; });
    }
  }};
}

std::vector<store::member_status> member_monitor::members() const {
  const std::lock_guard lock{mutex_};
  return members_;
}

}  // namespace coppice
