// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/health.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <ostream>

namespace coppice::command {

int probe_health(const cluster_config& config, const std::string& name, bool live,
                 const terminal& to) {
  auto node = node_named(config, name);
  if (!node) {
    to.err << sentence(node.error()) << '\n';
    return exit_usage;
  }
  // A DNS outage must not fail the liveness probes of all nodes.
  if (const auto at = detail::endpoint_of(node->http); at && at->wildcard())
    node->http = (at->host == "::" ? "[::1]:" : "127.0.0.1:") + std::to_string(at->port);
  node->http_token = {};  // health is public
  // The node's own certificate comes first, so that one bad file fails the probes of one node.
  cluster_config own_first = config;
  for (node_config& each : own_first.nodes) each.roles.assign(each.name == name ? 1 : 0, "admin");
  auto call = reach(own_first, *node, live ? "/health/live" : "/health/ready");
  if (call) call->deadline = std::chrono::seconds{2};
  const auto got = call ? call->get() : result<http::response>{call.error()};
  if (!got) {
    to.err << name << ": " << sentence(got.error()) << '\n';
    return got.error().code() == errc::invalid ? exit_usage : exit_failed;
  }
  to.out << got->body;
  return got->status == 200 ? 0 : exit_failed;
}

}  // namespace coppice::command
