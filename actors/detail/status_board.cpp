// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/status_board_private.hpp>

#include <utility>

namespace coppice::detail {

void status_board::add(std::weak_ptr<status_source> source) {
  const std::lock_guard lock{mutex_};
  std::erase_if(sources_, [](const auto& old) { return old.expired(); });
  sources_.push_back(std::move(source));
}

std::vector<status_finding> status_board::findings(tick now) {
  std::unique_lock lock{mutex_};
  const std::vector<std::weak_ptr<status_source>> sources = sources_;
  lock.unlock();
  std::vector<status_finding> all;
  for (const auto& each : sources)
    if (const std::shared_ptr<status_source> source = each.lock())
      for (status_finding& found : source->findings(now)) all.push_back(std::move(found));
  return all;
}

}  // namespace coppice::detail
