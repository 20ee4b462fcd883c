// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/origin_registry_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

origin_registry& origin_registry::of(const cell& here) {
  node_context& context = context_of(here);
  return context.get_or_create(context.origins);
}

void origin_registry::publish(const std::string& router,
                              const std::shared_ptr<const http::origin_policy>& policy) {
  const std::lock_guard lock{mutex_};
  if (routers_.size() >= prune_at)
    std::erase_if(routers_, [](const auto& each) { return each.second.running.expired(); });
  routers_[router] = {*policy, policy};
}

origin_registry::match origin_registry::find(const std::string& handler) const {
  const std::string group = handler + '/';
  match found;
  const std::lock_guard lock{mutex_};
  for (const auto& [path, router] : routers_) {
    if (handler.empty() || (path != handler && !path.starts_with(group))) continue;
    found.policy.merge(router.policy);
    found.is_router = true;
  }
  if (!found.is_router)
    for (const auto& each : routers_) found.policy.merge(each.second.policy);
  return found;
}

}  // namespace coppice::detail
