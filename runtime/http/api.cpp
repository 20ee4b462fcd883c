// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/http/admin/api_changes_private.hpp>
#include <coppice/runtime/http/admin/api_inspection_private.hpp>
#include <coppice/runtime/http/admin/api_reports_private.hpp>
#include <coppice/runtime/http/admin/api_support_private.hpp>
#include <coppice/runtime/http/admin/api_tails_private.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/http/followers_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include <boost/json.hpp>

namespace coppice::http {

namespace json = boost::json;

namespace {

constexpr std::string_view all_paths =
    "/health/live, /health/ready, /metrics, /api/tree, /api/tree/follow, /api/members, "
    "/api/groups, /api/queues, /api/letters, /api/queue, /api/kill, /api/stop, /api/restart, "
    "/api/topics, /api/topic, /api/state/list, /api/state/get, /api/mode, /api/cut, /api/crashes, "
    "/api/catalog, /api/accept, /api/state/migrate, /api/state/erase, "
    "/api/waiting, /api/waiting/retry, /api/waiting/drop, /api/state/find, /api/state/pending, "
    "/api/quarantine, /api/tail, /health/identity, /api/drain and /api/undrain";

json::object as_object(const health_report& health) {
  json::object body{{"ready", health.ready}, {"reasons", as_array(health.reasons)}};
  if (!health.degraded.empty()) body["degraded"] = as_array(health.degraded);
  return body;
}

json::object as_object(const dependency_row& row, const char* name_key) {
  json::object body{
      {name_key, to_utf8(row.name)}, {"state", row.state}, {"reason", to_utf8(row.reason)}};
  if (!row.identity.empty()) body["identity"] = row.identity;
  if (row.commits != 0) {
    body["commits"] = row.commits;
    body["writer"] = row.writer;
  }
  json::array members;
  for (const dependency_row::replica& each : row.members)
    members.push_back(json::object{{"address", each.address},
                                   {"role", each.role},
                                   {"bytes", each.bytes},
                                   {"quota_bytes", each.quota_bytes},
                                   {"reason", to_utf8(each.reason)}});
  if (!members.empty()) body["members"] = std::move(members);
  return body;
}

json::object store_as_object(const dependency_row& home, const std::vector<shard_row>& shards) {
  json::object body = as_object(home, "location");
  json::array listed;
  for (const shard_row& shard : shards) {
    json::object one = as_object(shard.store, "location");
    one["rewinds"] = shard.rewinds;
    listed.push_back(std::move(one));
  }
  if (!listed.empty()) body["shards"] = std::move(listed);
  return body;
}

/// Stamps are strings, because many JSON readers round large numbers.
void add_modes(const mode_report& report, json::object& body) {
  json::array modes, overrides;
  for (const mode_row& m : report.modes)
    modes.push_back(json::object{{"name", m.name},
                                 {"on", m.on},
                                 {"set", m.set},
                                 {"cause", to_utf8(m.cause)},
                                 {"since_ms", m.since.count()}});
  for (const override_row& o : report.overrides)
    overrides.push_back(
        json::object{{"mode", o.mode}, {"set", o.set}, {"stamp", std::to_string(o.stamp)}});
  body["modes"] = std::move(modes);
  if (!overrides.empty()) body["overrides"] = std::move(overrides);
  if (!report.overloaded.empty()) body["overloaded"] = as_array(report.overloaded);
}

}  // namespace

struct api::implementation {
  implementation(node_view& asked, audit to_tell, const api_options& options)
      : node(asked),
        tell(std::move(to_tell)),
        cluster(options.cluster),
        token_file(options.token_file),
        streams(node, guard, options),
        tails(node, tell, options.follow_pause) {}

  response health(bool live);
  response identity() const;
  response metrics();
  response tree(const request& asked);
  response follow(const request& asked);
  response members();
  response kill(const request& asked);

  node_view& node;
  const audit tell;
  const std::string cluster;
  const std::function<std::string()> token_file;
  std::mutex guard;
  followers streams;
  tail_route tails;
};

api::api(node_view& node, audit tell, api_options options)
    : impl_(std::make_unique<implementation>(node, std::move(tell), options)) {}
api::~api() = default;

response api::operator()(const request& asked) {
  struct entry {
    std::string_view method, path;
    bool for_everyone;
    response (*answer)(implementation&, const request&);
    audited_route* change = nullptr;  ///< instead of `answer`
    std::string_view members{};  ///< of a POST's body, or of the query of a GET
  };
  static constexpr entry entries[] = {
      {"GET", "/health/live", true, [](auto& me, const auto&) { return me.health(true); }},
      {"GET", "/health/ready", true, [](auto& me, const auto&) { return me.health(false); }},
      {"GET", "/health/identity", true, [](auto& me, const auto&) { return me.identity(); }},
      {"GET", "/metrics", false, [](auto& me, const auto&) { return me.metrics(); }},
      {"GET", "/api/tree", false, [](auto& me, const auto& r) { return me.tree(r); }, nullptr,
       "path format"},
      {"GET", "/api/tree/follow", false, [](auto& me, const auto& r) { return me.follow(r); },
       nullptr, "path format"},
      {"GET", "/api/tail", false, [](auto& me, const auto& r) { return me.tails(r); }, nullptr,
       "path"},
      {"GET", "/api/members", false, [](auto& me, const auto&) { return me.members(); }},
      {"POST", "/api/kill", false, [](auto& me, const auto& r) { return me.kill(r); }},
      {"GET", "/api/groups", false, [](auto& me, const auto&) { return report_groups(me.node); }},
      {"GET", "/api/queues", false, [](auto& me, const auto&) { return report_queues(me.node); }},
      {"GET", "/api/letters", false,
       [](auto& me, const auto& r) { return show_letters(me.node, me.tell, r); }, nullptr,
       "queue number waiting"},
      {"POST", "/api/queue", false, nullptr, change_queue, "queue action number"},
      {"GET", "/api/waiting", false,
       [](auto& me, const auto& r) { return show_waiting(me.node, r); }, nullptr,
       "queue key after limit"},
      {"POST", "/api/waiting/retry", false, nullptr, retry_waiting, "queue key number"},
      {"POST", "/api/waiting/drop", false, nullptr, drop_waiting, "queue number"},
      {"GET", "/api/topics", false, [](auto& me, const auto&) { return report_topics(me.node); }},
      {"POST", "/api/topic", false, nullptr, change_topic, "topic subscription action"},
      {"POST", "/api/mode", false, nullptr, set_mode, "mode set stamp"},
      {"POST", "/api/cut", false, nullptr, cut_link, "from ms"},
      {"GET", "/api/crashes", false, [](auto& me, const auto&) { return report_crashes(me.node); }},
      {"POST", "/api/quarantine", false, nullptr, change_quarantine, "action report"},
      {"GET", "/api/catalog", false,
       [](auto& me, const auto& r) { return report_catalog(me.node, r); }, nullptr, "store"},
      {"POST", "/api/accept", false, nullptr, accept_unreadable, "node"},
      {"POST", "/api/state/migrate", false, nullptr, migrate_state,
       "group action after drained confirm"},
      {"POST", "/api/state/erase", false, nullptr, erase_state, "group key action"},
      // They change nothing, but only a POST requires an admin.
      {"POST", "/api/state/list", false, nullptr, list_state, "group prefix after limit"},
      {"POST", "/api/state/find", false, nullptr, find_state, "group prefix after limit equal.N"},
      {"POST", "/api/state/get", false, nullptr, get_state, "group key after"},
      {"POST", "/api/state/pending", false, nullptr, pending_work, "group key"},
      {"POST", "/api/stop", false, nullptr, stop_node, "node"},
      {"POST", "/api/restart", false, nullptr, restart_node, "node confirm"},
      {"POST", "/api/drain", false, nullptr, drain_node, "node confirm"},
      {"POST", "/api/undrain", false, nullptr, undrain_node, "node"},
  };
  for (const entry& e : entries) {
    if (asked.path != e.path) continue;
    if (asked.method != e.method) {
      response no = refusal(405, asked.path + " does not support " + asked.method,
                            "use " + std::string{e.method});
      no.headers.emplace_back("Allow", e.method == "GET" ? "GET, HEAD" : "POST");
      return no;
    }
    if (!e.for_everyone && !asked.authorised) {
      if (e.method == "POST" || e.path == "/api/tail" ||
          (e.path == "/api/letters" && asked.query.contains("number")))
        impl_->tell(refused_attempt(asked.path.substr(asked.path.find('/', 1) + 1), asked));
      return not_allowed(asked);
    }
    if (e.method == "POST" || !e.members.empty())
      if (auto no = refuse_unknown_parameter(asked, e.method == "POST" ? "" : e.members))
        return std::move(*no);
    std::unique_lock lock{impl_->guard, std::defer_lock};
    if (!at_once(asked)) lock.lock();
    return e.change ? serve_audited(e.change, e.members, impl_->node, impl_->tell, asked)
                    : e.answer(*impl_, asked);
  }
  return refusal(404, "there is no " + asked.path, "there are " + std::string{all_paths});
}

bool api::at_once(const request& asked) { return asked.path.starts_with("/health/"); }

response api::implementation::health(bool live) {
  const health_report h = node.health();
  if (!live) return as_json(as_object(h), h.ready ? 200 : 503);
  json::object body{{"live", h.live}};
  if (!h.stuck.empty()) body["reasons"] = as_array(h.stuck);
  return as_json(body, h.live ? 200 : 503);
}

response api::implementation::identity() const {
  if (cluster.empty()) return refusal(404, "only /api/members names this node's cluster");
  json::object body{{"cluster", cluster}};
  if (token_file) body["token_file"] = key_to_text(token_file());
  return as_json(body);
}

response api::implementation::metrics() {
  return {.content_type = std::string{prometheus_type}, .body = to_prometheus(node.metrics())};
}

response api::implementation::tree(const request& asked) {
  const std::string format = value_of(asked.query, "format");
  if (!format.empty() && format != "json" && format != "text")
    return refusal(400, "there is no format '" + format + "'", "json or text");
  const auto tree = node.tree(value_of(asked.query, "path"));
  if (!tree) return refusal_of(tree.error());
  if (format == "text")
    return {.content_type = "text/plain; charset=utf-8", .body = to_utf8(to_text(*tree))};
  return {.body = to_json(*tree) + '\n'};
}

response api::implementation::follow(const request& asked) {
  const bool events = asked.accept.find("text/event-stream") != std::string::npos;
  const auto format = events ? stream_format::event_stream : stream_format::json_lines;
  const auto records = streams.add(value_of(asked.query, "path"), format);
  if (!records) return refusal_of(records.error());
  return {.content_type = events ? "text/event-stream" : "application/x-ndjson",
          .records = *records};
}

response api::implementation::members() {
  const node_status me = node.status();
  json::object body = as_object(node.health());
  body["node"] = me.name;
  body["cluster"] = me.cluster;
  body["protocol"] = detail::protocol_version;
  body["incarnation"] = me.incarnation;
  body["up_ms"] = me.up.count();
  body["actors"] = me.actors;
  body["restarts"] = me.restarts;
  body["dead_letters"] = me.dead_letters;
  json::array all;
  for (const member& m : node.members()) {
    all.push_back(json::object{{"name", m.name},
                               {"address", m.address},
                               {"zone", m.zone},
                               {"roles", as_array(m.roles)},
                               {"opinion", m.opinion},
                               {"why", to_utf8(m.why)},
                               {"incarnation", m.incarnation},
                               {"since_ms", m.since.count()}});
    if (m.bypassed) all.back().as_object()["bypassed"] = true;
  }
  body["members"] = std::move(all);
  body["missing"] = as_array(me.missing);
  if (!me.config_digest.empty())
    body["config"] = json::object{{"digest", me.config_digest}, {"program", to_utf8(me.program)}};
  body["stopping"] = me.is_stopping;
  body["held_back"] = me.is_held_back;
  if (me.allows_faults) body["faults"] = json::object{{"cut_from", as_array(me.cut_from)}};
  if (me.store) body["store"] = store_as_object(*me.store, me.shards);
  json::array brokers;
  for (const dependency_row& broker : me.brokers) brokers.push_back(as_object(broker, "queue"));
  if (!brokers.empty()) body["brokers"] = std::move(brokers);
  std::vector<std::string> warnings = node.queue_warnings();
  warnings.insert(warnings.end(), me.warnings.begin(), me.warnings.end());
  if (!warnings.empty()) body["warnings"] = as_array(warnings);
  if (!me.last_crashes.empty()) body["last_crashes"] = as_array(me.last_crashes);
  if (!me.incidents.empty()) body["incidents"] = as_array(me.incidents);
  if (!me.build.empty())
    body["build"] = json::object{{"id", me.build}, {"service", to_utf8(me.service)}};
  if (!me.unreadable.empty()) body["unreadable"] = as_array(me.unreadable);
  json::array problems;
  for (const problem_row& one : me.problems)
    problems.push_back(json::object{
        {"kind", one.kind}, {"subject", to_utf8(one.subject)}, {"text", to_utf8(one.text)}});
  if (!problems.empty()) body["problems"] = std::move(problems);
  json::array failures;
  for (const recent_failure_row& one : me.failures)
    failures.push_back(json::object{{"kind", one.kind},
                                    {"path", to_utf8(one.path)},
                                    {"text", to_utf8(one.text)},
                                    {"ago_ms", one.ago.count()}});
  if (!failures.empty()) body["failures"] = std::move(failures);
  add_modes(node.modes(), body);
  return as_json(body);
}

response api::implementation::kill(const request& asked) {
  const auto no = [&](std::string target, unsigned status, const std::string& why,
                      std::string_view hint = {}) {
    tell({"kill", std::move(target), who(asked), true, why});
    return refusal(status, why, hint);
  };
  std::string why;
  const auto texts = texts_in(asked.body, why);
  if (!texts) return no({}, 400, why, R"(e.g. {"path":"/shop/stock"})");
  const std::string path = value_of(*texts, "path"), whom = value_of(*texts, "node");
  if (path.empty() == whom.empty() || texts->size() != 1)
    return no(path, 400, "the body must name either an actor or a node",
              R"({"path":"/shop/stock"} or {"node":"alpha"})");

  if (!whom.empty()) {
    const std::string me = node.status().name;
    if (whom != me) return no(whom, 409, "this is the node '" + me + "', not '" + whom + "'");
    tell({"kill", whom, who(asked), true, "done"});
    response yes = as_json({{"killed", whom}});
    yes.afterwards = [this] { node.kill_node(); };
    return yes;
  }
  if (const auto killed = node.kill(path); !killed) {
    response refused = refusal_of(killed.error());
    tell({"kill", path, who(asked), true, killed.error().message()});
    return refused;
  }
  tell({"kill", path, who(asked), true, "done"});
  return as_json({{"killed", path}});
}

}  // namespace coppice::http
