// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/app_table_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice {

namespace {

const node_config& named(const cluster_config& config, const std::string& node) {
  const auto found = std::find_if(config.nodes.begin(), config.nodes.end(),
                                  [&](const node_config& n) { return n.name == node; });
  return *found;
}

static_assert(http_config{}.connections == http::limits{}.connections &&
              http_config{}.body_bytes == http::limits{}.body_bytes &&
              http_config{}.request_deadline == http::limits{}.request_deadline &&
              http_config{}.idle == http::limits{}.idle);

/// Each peer may dial once more before the loss of its last connection has been noticed.
wire::limits limits_of(const cluster_config& config) {
  wire::limits l = config.limits;
  const auto of_nodes = static_cast<std::uint32_t>(2 * config.nodes.size());
  l.pending_handshakes = std::max(l.pending_handshakes, of_nodes);
  return l;
}

}  // namespace

cluster_options cluster_part(const cluster_config& config, const std::string& node) {
  cluster_options o;
  o.cluster = config.cluster.name;
  o.node = node;
  for (const node_config& n : config.nodes)
    o.nodes.push_back({n.name, n.zone, n.roles, n.address, n.http, n.is_optional()});
  o.digest = digest(config);
  o.canonical = canonical(config);
  o.limits = limits_of(config);
  if (config.cluster.profile == cluster_profile::loopback) o.liveness = loopback_liveness;
  o.liveness.heartbeat = config.liveness.heartbeat;
  o.liveness.suspect_after = config.liveness.suspect_after;
  o.liveness.unreachable_after = config.liveness.unreachable_after;
  o.liveness.phi_threshold = config.liveness.phi_threshold;
  o.liveness.indirect_probes = config.liveness.indirect_probes;
  o.liveness.indirect_limit = config.liveness.indirect_most;
  o.liveness.bypass_after = config.liveness.bypass_after;
  o.liveness.bypass_busy_after = config.liveness.bypass_busy_after;
  o.liveness = fitted(o.liveness);
  for (const allow_rule& rule : config.allow)
    o.allow.push_back({rule.roles, rule.paths, rule.events});
  o.bulk = config.cluster.bulk;
  return o;
}

wire::socket_options socket_part(const cluster_config& config, const std::string& node) {
  wire::socket_options o;
  o.cluster = config.cluster.name;
  o.node = node;
  o.tls.ca = for_node(config.tls.ca, node);
  o.tls.certificate = for_node(config.tls.certificate, node);
  o.tls.key = for_node(config.tls.key, node);
  o.tls.crl = for_node(config.tls.crl, node);
  o.tls.insecure = config.tls.insecure;
  const wire::limits l = limits_of(config);
  o.connect_deadline = l.connect_deadline;
  o.handshake_deadline = l.handshake_deadline;
  o.pending_handshakes = l.pending_handshakes;
  o.busy_wait = std::chrono::microseconds{l.busy_wait_us};
  o.listen = named(config, node).listen;
  return o;
}

result<std::optional<http::server_options>> http_part(const cluster_config& config,
                                                      const std::string& node) {
  const node_config& me = named(config, node);
  if (me.http.empty()) return std::optional<http::server_options>{};
  http::server_options o;
  o.address = me.http;
  if (me.http_token.from != secret::source::none) {
    auto token = resolve(me.http_token);
    if (!token) return token.error();
    o.token = std::move(*token);
    if (me.http_token.from == secret::source::file)
      o.read_token = [file = me.http_token] { return resolve(file); };
  }
  if (me.http_tls) {
    const wire::tls_options files = socket_part(config, node).tls;
    o.tls = {config.cluster.name, files.ca, files.certificate, files.key, files.crl};
    for (const node_config& n : config.nodes)
      if (std::find(n.roles.begin(), n.roles.end(), "admin") != n.roles.end())
        o.admins.push_back(n.name);
  }
  o.limits.connections = config.http.connections;
  o.limits.body_bytes = config.http.body_bytes;
  o.limits.request_deadline = config.http.request_deadline;
  o.limits.idle = config.http.idle;
  return std::optional{std::move(o)};
}

std::string credentials_problem(const cluster_config& config, const std::string& node) {
  const std::string prefix = "node " + node + " cannot use its ";
  if (const secret& file = named(config, node).http_token; file.from == secret::source::file)
    if (const auto token = resolve(file); !token)
      return prefix + "token: " + to_string(token.error().why());
  if (config.tls.insecure) return {};
  std::vector<std::string> remarks;
  const auto files = wire::tls_context::load(socket_part(config, node), remarks);
  if (!files) return prefix + "TLS files: " + to_string(files.error().why());
  return (*files)->is_own_revoked() ? prefix + "certificate, which has been revoked" : "";
}

std::string dashboard_url(const node_config& node) {
  const auto at = http::split_address(node.http);
  if (!at) return {};
  std::string host = at->host;
  if (host == "0.0.0.0" || host == "::") {
    const auto dialled = http::split_address(node.address);
    host = dialled && !node.address.starts_with("unix:") ? dialled->host : "localhost";
  }
  if (host.find(':') != std::string::npos) host = '[' + host + ']';
  return (node.http_tls ? "https://" : "http://") + host + ':' + at->port + '/';
}

std::string launch_digest(const cluster_config& config, const node_config& node) {
  std::string text = canonical(config);
  for (const std::string& argument : node.arguments) text += '\0' + argument;
  if (const auto settings = detail::app_of(config, node); !settings.empty())
    text += '\n' + detail::app_text(settings);
  return std::to_string(detail::route_hash(text));
}

}  // namespace coppice
