// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/storage/member_monitor_private.hpp>

#include <coppice/runtime/store/member_comparison_private.hpp>

#include <algorithm>
#include <condition_variable>
#include <future>
#include <utility>

namespace coppice {

void member_monitor::start(const store::member_api& api, store::server_options with) {
  thread_ = std::jthread{[this, &api, with = std::move(with)](const std::stop_token& stop) mutable {
    with.stop = stop;
    poll(api, with);
  }};
}

void member_monitor::poll(const store::member_api& api, const store::server_options& with) {
  // Each poll is a new connection, so a large cluster polls less often.
  const std::chrono::seconds interval{std::max<std::size_t>(1, with.nodes / 16)};
  store::member_comparison comparison{with.nodes};
  std::future<std::vector<std::optional<store::member_hash>>> hashes;  // they delay no poll
  std::condition_variable_any stopped;
  while (!with.stop.stop_requested()) {
    auto found = store::survey_members(api, with);
    const auto now = std::chrono::steady_clock::now();
    if (hashes.valid() && hashes.wait_for(std::chrono::seconds{0}) == std::future_status::ready)
      comparison.observe_hashes(hashes.get(), now);
    comparison.observe(found, now);
    if (const auto revision = comparison.revision_to_hash(now); revision && !hashes.valid())
      hashes = std::async(std::launch::async, [&api, &with, found, at = *revision] {
        return store::hash_members(api, with, found, at);
      });
    std::unique_lock lock{mutex_};
    members_ = std::move(found);
    difference_ = comparison.difference();
    stopped.wait_for(lock, with.stop, interval, [] { return false; });
  }
}

std::string member_monitor::difference() const {
  const std::lock_guard lock{mutex_};
  return difference_;
}

std::vector<store::member_status> member_monitor::members() const {
  const std::lock_guard lock{mutex_};
  return members_;
}

}  // namespace coppice
