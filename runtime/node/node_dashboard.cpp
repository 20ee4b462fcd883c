// SPDX-License-Identifier: BSD-3-Clause
// Connects the dashboard to the parts of its node.
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/dashboard/service_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <utility>

namespace coppice {

void node::implementation::start_dashboard() {
  const dashboard::node_sources sources{
      .home = *home,
      .timeline = log.timeline,
      .traces = *traces,
      .make_view =
          [this] { return std::make_unique<api_view>(*this, api_view::actor_count::skip); },
      .audit = [this](const http::audit_record& a) { log.audit(a); },
      .tree = [this] { return tree_now(); },
      .durable_groups =
          [this] {
            return detail::durable_registry::of(detail::core_of(*home)).inspectable_groups();
          },
      .queues = [this] { return queues_of(*home); }};
  dashboard::service_options wanted;
  for (const node_config& n : options.config->nodes)
    wanted.nodes.push_back({n.name, dashboard_url(n), n.zone, n.roles});
  dashboard_service = std::make_unique<dashboard::service>(cluster_shell_access::of(*nodes),
                                                           sources, std::move(wanted));
}

}  // namespace coppice
