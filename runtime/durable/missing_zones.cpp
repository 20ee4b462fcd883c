// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/missing_zones_private.hpp>

#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

missing_zones& missing_zones::of(core& home) {
  return context_of(home).get_or_create(durable_registry::of(home).zones);
}

bool missing_zones::note(std::string_view zone, tick now) {
  constexpr std::size_t max_zones = 1'000;  // more than tzdata has
  const std::lock_guard lock{mutex_};
  forget_old(now);
  if (last_noted_.size() == max_zones && !last_noted_.contains(zone)) return false;
  return last_noted_.insert_or_assign(std::string{zone}, now).second;
}

std::vector<std::string> missing_zones::list(tick now) {
  const std::lock_guard lock{mutex_};
  forget_old(now);
  std::erase_if(last_noted_, [](const auto& each) { return is_zone_installed(each.first); });
  std::vector<std::string> all;
  all.reserve(last_noted_.size());
  for (const auto& [zone, at] : last_noted_) all.push_back(zone);
  return all;
}

void missing_zones::forget_old(tick now) {
  constexpr tick listed_ms = tick{70} * 60'000;  // a calendar reminder is retried at least hourly
  const tick oldest = now - listed_ms;
  std::erase_if(last_noted_, [oldest](const auto& each) { return each.second < oldest; });
}

}  // namespace coppice::detail
