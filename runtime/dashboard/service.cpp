// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/service_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/dashboard/static_files_private.hpp>
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::dashboard {

namespace {

constexpr std::string_view api_prefix = "/api/dashboard/", nodes_prefix = "nodes/";

http::response as_response(node_reply reply) {
  if (!reply.body.ends_with('\n')) reply.body += '\n';
  return {.status = reply.status, .body = std::move(reply.body)};
}

/// Others would only defeat the cache.
parameters known_parameters(const parameters& query) {
  parameters known;
  for (const char* key :
       {"path", "offset", "limit", "q", "queue", "number", "key", "after", "waiting"})
    if (const auto found = query.find(key); found != query.end()) known.insert(*found);
  return known;
}

std::string for_audit(std::string_view text) {
  constexpr std::size_t max_bytes = 300;
  return http::key_to_text(
      detail::clipped(text.substr(0, text.find_last_not_of('\n') + 1), max_bytes));
}

}  // namespace

service::service(cluster_shell& cluster, const node_sources& sources, service_options options)
    : options_(std::move(options)),
      cluster_(cluster.options().cluster),
      node_(cluster.options().node),
      is_admin_(std::count(cluster.own().roles.begin(), cluster.own().roles.end(), admin_role) > 0),
      audit_(sources.audit),
      nodes_(cluster, sources) {}

bool service::serves(const http::request& asked) {
  return at_once(asked) || asked.path.starts_with(api_prefix);
}

bool service::at_once(const http::request& asked) { return is_static_path(asked.path); }

http::response service::operator()(const http::request& asked) {
  if (is_static_path(asked.path)) return serve_static(asked, embedded_files());
  const std::string what = asked.path.substr(api_prefix.size());
  if (!asked.authorised) {
    if (asked.method == "POST" || asked.query.contains("number"))
      audit_(http::refused_attempt("dashboard/" + for_audit(what), asked));
    return http::not_allowed(asked);
  }
  if (what.starts_with(nodes_prefix)) return about_node(what.substr(nodes_prefix.size()), asked);
  if (what != "cluster" && what != "timeline" && what != "traces" && what != "trace")
    return http::refusal(404, "there is no " + asked.path,
                         "below /api/dashboard/ are cluster, timeline, traces, trace and nodes/");
  if (asked.method != "GET") return wrong_method(asked, "GET");
  return as_response(about_cluster(what, asked));
}

node_reply service::about_cluster(const std::string& what, const http::request& asked) {
  const auto read = [this](const node_request& r) {
    std::vector<node_result> all = nodes_.read(options_.nodes, r);
    std::erase_if(all, [](const node_result& one) { return one.is_absent; });
    return all;
  };
  if (what == "cluster")
    return {200, cluster_json({cluster_, node_, is_admin_, !asked.read_only}, read({"summary"}))};
  if (what == "timeline") {
    if (!asked.query.contains("node")) return {200, merged_timeline_json(read({"timeline"}))};
    const node_entry* const one = find_node(asked.query.at("node"));
    if (!one) return no_such_node(asked.query.at("node"));
    return {200, merged_timeline_json(nodes_.read({one, 1}, {"timeline"}))};
  }
  if (what == "traces") return {200, slowest_traces_json(read({"traces"}))};
  const std::string id = value_in(asked.query, "id");
  if (!detail::parse_trace_id(id))
    return error_reply(400, "`id` must be a trace id of 32 hexadecimal digits");
  if (auto body = merged_trace_json(id, read({"trace", {{"id", id}}})))
    return {200, std::move(*body)};
  return error_reply(404, "no node that has answered has a span of the trace " + id,
                     "nodes keep only their recent and their slowest traces");
}

const node_entry* service::find_node(const std::string& name) const {
  const auto found = std::find_if(options_.nodes.begin(), options_.nodes.end(),
                                  [&name](const node_entry& e) { return e.name == name; });
  return found == options_.nodes.end() ? nullptr : &*found;
}

node_reply service::no_such_node(const std::string& name) const {
  return error_reply(404, "the cluster " + cluster_ + " has no node '" + name + "'");
}

http::response service::about_node(const std::string& place, const http::request& asked) {
  const std::string node = place.substr(0, place.find('/'));
  const node_entry* const target = find_node(node);
  if (!target) return as_response(no_such_node(node));
  const node_request request{place.substr(std::min(node.size() + 1, place.size())),
                             known_parameters(asked.query)};
  const route* const what = find_route(request.route);
  if (!what) return http::refusal(404, "there is no " + asked.path, "see docs/operating/api.md");
  const std::string_view method = what->is_post() ? "POST" : "GET";
  if (asked.method != method) return wrong_method(asked, method);
  if (!needs_admin(request))
    return as_response(std::move(nodes_.read({target, 1}, request).front().reply));
  if (!asked.read_only) return as_response(act(*target, asked, request));
  audit_(http::refused_attempt("dashboard/" + request.route, asked));
  return http::not_allowed(asked);
}

/// The node that executes an action audits it. The serving node also audits what it passes on.
node_reply service::act(const node_entry& target, const http::request& asked, node_request action) {
  const std::string user = action.user = http::who(asked);
  action.body = asked.body;
  if (target.name == node_) return nodes_.act(target, action);
  const std::string& what = asked.method == "POST" ? asked.body : asked.target;
  const std::string subject =
      what.empty() || what == "{}" ? target.name : for_audit(what) + " on node " + target.name;
  if (!is_admin_) {
    audit_({action.route, subject, user, false, "this node does not have the admin role"});
    return {403, not_admin_json(node_, target)};
  }
  action.user += " through node " + node_;
  node_reply reply = http::is_utf8(asked.body) ? nodes_.act(target, action)
                                               : error_reply(400, "the body is not valid UTF-8");
  audit_({action.route, subject, user, true, reply.status < 300 ? "done" : for_audit(reply.body)});
  return reply;
}

}  // namespace coppice::dashboard
