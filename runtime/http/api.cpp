// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/http/api_authorisation_private.hpp>
#include <coppice/runtime/http/api_inspection_private.hpp>
#include <coppice/runtime/http/api_support_private.hpp>
#include <coppice/runtime/http/api_tails_private.hpp>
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
    "/api/waiting, /api/waiting/retry, /api/state/find, /api/state/pending, "
    "/api/quarantine, /api/tail, /health/identity, /api/drain and /api/undrain";

json::array as_array(const std::vector<std::string>& texts) {
  json::array all;
  for (const std::string& text : texts) all.emplace_back(to_utf8(text));
  return all;
}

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
        streams(node, guard, options),
        tails(node, tell, options.follow_pause) {}

  response health(bool live);
  response identity() const;
  response metrics();
  response tree(const request& asked);
  response follow(const request& asked);
  response members();
  response kill(const request& asked);
  response groups();
  response queues();
  response topics();
  response change_topic(const request& asked);
  response catalog(const request& asked);
  response migrate_state(const request& asked);
  response erase_state(const request& asked);
  response set_mode(const request& asked);
  response cut(const request& asked);
  response crashes();
  response change_quarantine(const request& asked);
  /// What is done to this node itself. `doing`: the answer's key.
  response steer(const request& asked, const char* action, const char* doing,
                 result<void> (node_view::*how)());

  node_view& node;
  const audit tell;
  const std::string cluster;
  const inspection_routes stored{node, tell};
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
  };
  static constexpr entry entries[] = {
      {"GET", "/health/live", true, [](auto& me, const auto&) { return me.health(true); }},
      {"GET", "/health/ready", true, [](auto& me, const auto&) { return me.health(false); }},
      {"GET", "/health/identity", true, [](auto& me, const auto&) { return me.identity(); }},
      {"GET", "/metrics", false, [](auto& me, const auto&) { return me.metrics(); }},
      {"GET", "/api/tree", false, [](auto& me, const auto& r) { return me.tree(r); }},
      {"GET", "/api/tree/follow", false, [](auto& me, const auto& r) { return me.follow(r); }},
      {"GET", "/api/tail", false, [](auto& me, const auto& r) { return me.tails(r); }},
      {"GET", "/api/members", false, [](auto& me, const auto&) { return me.members(); }},
      {"POST", "/api/kill", false, [](auto& me, const auto& r) { return me.kill(r); }},
      {"GET", "/api/groups", false, [](auto& me, const auto&) { return me.groups(); }},
      {"GET", "/api/queues", false, [](auto& me, const auto&) { return me.queues(); }},
      {"GET", "/api/letters", false, [](auto& me, const auto& r) { return me.stored.letters(r); }},
      {"POST", "/api/queue", false,
       [](auto& me, const auto& r) { return me.stored.change_queue(r); }},
      {"GET", "/api/waiting", false, [](auto& me, const auto& r) { return me.stored.waiting(r); }},
      {"POST", "/api/waiting/retry", false,
       [](auto& me, const auto& r) { return me.stored.retry_waiting(r); }},
      {"GET", "/api/topics", false, [](auto& me, const auto&) { return me.topics(); }},
      {"POST", "/api/topic", false, [](auto& me, const auto& r) { return me.change_topic(r); }},
      {"POST", "/api/mode", false, [](auto& me, const auto& r) { return me.set_mode(r); }},
      {"POST", "/api/cut", false, [](auto& me, const auto& r) { return me.cut(r); }},
      {"GET", "/api/crashes", false, [](auto& me, const auto&) { return me.crashes(); }},
      {"POST", "/api/quarantine", false,
       [](auto& me, const auto& r) { return me.change_quarantine(r); }},
      {"GET", "/api/catalog", false, [](auto& me, const auto& r) { return me.catalog(r); }},
      {"POST", "/api/accept", false,
       [](auto& me, const auto& r) {
         return me.steer(r, "accept", "accepted", &node_view::accept_unreadable);
       }},
      {"POST", "/api/state/migrate", false,
       [](auto& me, const auto& r) { return me.migrate_state(r); }},
      {"POST", "/api/state/erase", false,
       [](auto& me, const auto& r) { return me.erase_state(r); }},
      // They change nothing, but only a POST requires an admin.
      {"POST", "/api/state/list", false,
       [](auto& me, const auto& r) { return me.stored.list_state(r); }},
      {"POST", "/api/state/find", false,
       [](auto& me, const auto& r) { return me.stored.list_state(r); }},
      {"POST", "/api/state/get", false,
       [](auto& me, const auto& r) { return me.stored.get_state(r); }},
      {"POST", "/api/state/pending", false,
       [](auto& me, const auto& r) { return me.stored.pending_work(r); }},
      {"POST", "/api/stop", false,
       [](auto& me, const auto& r) { return me.steer(r, "stop", "stopping", &node_view::stop); }},
      {"POST", "/api/restart", false,
       [](auto& me, const auto& r) {
         return me.steer(r, "restart", "restarting", &node_view::restart);
       }},
      {"POST", "/api/drain", false,
       [](auto& me, const auto& r) { return me.steer(r, "drain", "draining", &node_view::drain); }},
      {"POST", "/api/undrain", false,
       [](auto& me, const auto& r) {
         return me.steer(r, "undrain", "undrained", &node_view::undrain);
       }},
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
    std::unique_lock lock{impl_->guard, std::defer_lock};
    if (!at_once(asked)) lock.lock();
    return e.answer(*impl_, asked);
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
  return as_json({{"cluster", cluster}});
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
  body["incarnation"] = me.incarnation;
  body["up_ms"] = me.up.count();
  body["actors"] = me.actors;
  body["restarts"] = me.restarts;
  body["dead_letters"] = me.dead_letters;
  json::array all;
  for (const member& m : node.members())
    all.push_back(json::object{{"name", m.name},
                               {"address", m.address},
                               {"zone", m.zone},
                               {"roles", as_array(m.roles)},
                               {"opinion", m.opinion},
                               {"why", to_utf8(m.why)},
                               {"incarnation", m.incarnation},
                               {"since_ms", m.since.count()}});
  body["members"] = std::move(all);
  body["missing"] = as_array(me.missing);
  if (!me.config_digest.empty())
    body["config"] = json::object{{"digest", me.config_digest}, {"program", to_utf8(me.program)}};
  if (me.is_stopping) body["stopping"] = *me.is_stopping;
  if (me.is_held_back) body["held_back"] = *me.is_held_back;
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
  if (const auto modes = node.modes()) add_modes(*modes, body);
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

response api::implementation::groups() {
  const group_report report = node.groups();
  json::array all;
  for (const group_row& g : report.groups) {
    json::array places;
    for (const group_row::place& p : g.places)
      places.push_back(json::object{{"node", p.node}, {"copies", p.copies}, {"state", p.state}});
    json::object row{{"path", to_utf8(g.path)},     {"copies", g.copies},
                     {"running", g.running},        {"in_hand", g.in_hand},
                     {"elsewhere", g.elsewhere},    {"waiting", g.waiting},
                     {"places", std::move(places)}, {"sent_again", g.sent_again}};
    if (g.is_singleton) row["singleton"] = true;
    if (g.last_asks > 0)
      row["last_failover"] = json::object{{"asks", g.last_asks},
                                          {"slowest_us", g.last_slowest.count()},
                                          {"ago_ms", g.last_ago.count()}};
    all.push_back(std::move(row));
  }
  return as_json({{"node", node.status().name},
                  {"draining", report.draining},
                  {"left", report.left},
                  {"noticed_ms", {report.noticed_first.count(), report.noticed_last.count()}},
                  {"groups", std::move(all)}});
}

response api::implementation::queues() {
  json::array all;
  for (const queue_row& q : node.queues()) {
    json::object row{
        {"queue", q.queue},           {"waiting", q.waiting}, {"aside", q.aside},
        {"in_hand", q.in_hand},       {"dead", q.dead},       {"oldest_ms", q.oldest.count()},
        {"per_second", q.per_second}, {"paused", q.paused},   {"missing_lanes", q.missing},
        {"partitions", q.partitions}};
    if (!q.missing_role.empty()) row["missing_role"] = to_utf8(q.missing_role);
    if (q.on_kafka) row["lag"] = q.lag ? json::value(*q.lag) : json::value{};
    all.push_back(std::move(row));
  }
  json::object body{{"node", node.status().name}, {"queues", std::move(all)}};
  if (const auto warnings = node.queue_warnings(); !warnings.empty())
    body["warnings"] = as_array(warnings);
  return as_json(body);
}

response api::implementation::topics() {
  const auto found = node.topics();
  if (!found) return refusal_of(found.error());
  json::array all, running;
  for (const topic_row& t : *found) {
    json::array subscriptions;
    for (const topic_row::subscription& s : t.subscriptions)
      subscriptions.push_back(json::object{{"subscription", to_utf8(s.name)},
                                           {"declared", s.declared},
                                           {"served", s.served},
                                           {"removing", s.removing},
                                           {"waiting", s.waiting},
                                           {"more", s.more}});
    all.push_back(
        json::object{{"topic", to_utf8(t.topic)}, {"subscriptions", std::move(subscriptions)}});
  }
  for (const member& m : node.members())
    if (m.opinion == "up" || m.opinion == "suspect") running.emplace_back(m.name);
  return as_json({{"topics", std::move(all)}, {"running", std::move(running)}});
}

response api::implementation::change_topic(const request& asked) {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string topic = value_of(texts, "topic"), name = value_of(texts, "subscription");
  if (why.empty() && (topic.empty() || name.empty() || value_of(texts, "action") != "unsubscribe"))
    why = "the body needs a topic, a subscription and the action `unsubscribe`";
  if (!why.empty()) {
    tell({"topic", topic, who(asked), true, why});
    return refusal(400, why, R"({"topic":"bids","subscription":"mail","action":"unsubscribe"})");
  }
  const auto step = node.unsubscribe(topic, name);
  tell({"unsubscribe", topic + ' ' + name, who(asked), true,
        !step        ? step.error().message()
        : step->done ? "done"
                     : "in progress, " + std::to_string(step->discarded) + " messages discarded"});
  if (!step) return refusal_of(step.error());
  return as_json({{"done", step->done},
                  {"wait_ms", step->wait.count()},
                  {"discarded", step->discarded},
                  {"rows_kept", step->rows_kept}});
}

response api::implementation::catalog(const request& asked) {
  auto report = node.catalog(value_of(asked.query, "store") == "true");
  if (!report) return refusal_of(report.error());
  return {.content_type = "application/msgpack", .body = std::move(*report)};
}

response api::implementation::migrate_state(const request& asked) {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string group = value_of(texts, "group"), after = value_of(texts, "after"),
                    action = value_of(texts, "action");
  if (why.empty() && (group.empty() || (action != "convert" && action != "refresh")))
    why = "the body needs a group, and the action `convert` or `refresh`";
  const auto record = [&](std::string outcome) {
    tell({"state/migrate", group, who(asked), true, std::move(outcome)});
  };
  if (!why.empty()) {
    record(why);
    return refusal(400, why, R"({"group":"pages","action":"convert","after":"ab"})");
  }
  if (action == "refresh") {
    const auto is_done =
        node.refresh_catalog(group, after.empty(), value_of(texts, "drained") == "true");
    if (!is_done || *is_done) record(is_done ? "done" : is_done.error().message());
    return is_done ? as_json({{"next", *is_done ? "" : "more"}}) : refusal_of(is_done.error());
  }
  const auto step = node.migrate_state(group, key_from_text(after));
  if (!step || step->converted > 0)
    record(step ? "in progress, records converted: " + std::to_string(step->converted)
                : step.error().message());
  if (!step) return refusal_of(step.error());
  json::array failures;
  for (const auto& [key, cause] : step->failures)
    failures.push_back(json::object{{"key", key_to_text(key)}, {"why", to_utf8(cause)}});
  return as_json({{"examined", step->examined},
                  {"converted", step->converted},
                  {"failures", std::move(failures)},
                  {"next", key_to_text(step->next)}});
}

response api::implementation::erase_state(const request& asked) {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string group = value_of(texts, "group"), key = key_from_text(value_of(texts, "key")),
                    action = value_of(texts, "action");
  if (why.empty() && (group.empty() || key.empty() || (action != "erase" && action != "reload")))
    why = "the body needs a group, a key, and the action `erase` or `reload`";
  const auto done = why.empty() ? node.erase_state(group, key, action == "reload")
                                : result<void>{error{errc::invalid, why}};
  tell({action == "reload" ? "state/reload" : "state/erase", group + ' ' + key_to_text(key),
        who(asked), true, done ? "done" : done.error().message()});
  return done ? as_json({{"key", key_to_text(key)}}) : refusal_of(done.error());
}

response api::implementation::set_mode(const request& asked) {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string mode = value_of(texts, "mode"), set = value_of(texts, "set");
  const auto stamp =
      texts.contains("stamp") ? number_in(texts.at("stamp")) : std::optional<std::uint64_t>{0};
  if (why.empty() && (mode.empty() || set.empty())) why = "the body needs `mode` and `set`";
  if (why.empty() && !stamp) why = "`stamp` must be a positive number";
  const auto outcome = why.empty() ? node.set_mode({mode, set, stamp.value_or(0)})
                                   : result<override_outcome>{error{errc::invalid, why}};
  if (!outcome) why = to_string(outcome.error().why());
  tell({"mode", mode + ' ' + set, who(asked), true, outcome ? "done" : why});
  if (!outcome && outcome.error().code() == errc::invalid)
    return refusal(400, why, R"({"mode":"basic","set":"on"})");
  if (!outcome) return refusal_of(outcome.error());
  json::object body{{"mode", mode},
                    {"set", set},
                    {"stamp", std::to_string(outcome->made.stamp)},
                    {"declared", outcome->declared},
                    {"saved", outcome->not_saved.empty()}};
  if (!outcome->not_saved.empty()) body["warning"] = to_utf8(outcome->not_saved);
  return as_json(body);
}

response api::implementation::cut(const request& asked) {
  constexpr std::uint64_t longest_ms = 600'000;
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string from = value_of(texts, "from"), text = value_of(texts, "ms");
  const auto ms = text == "0" ? std::optional<std::uint64_t>{0} : number_in(text);
  if (why.empty() && (from.empty() || !ms || *ms > longest_ms))
    why = "the body needs `from`, and `ms` from 0 to " + std::to_string(longest_ms);
  if (!why.empty()) {
    tell({"cut", from, who(asked), true, why});
    return refusal(400, why, R"({"from":"beta","ms":"3000"})");
  }
  const auto done = node.cut(from, std::chrono::milliseconds{ms.value_or(0)});
  tell(
      {"cut", from + ' ' + text + " ms", who(asked), true, done ? "done" : done.error().message()});
  if (!done) return refusal_of(done.error());
  return as_json({{"cut", from}});
}

response api::implementation::crashes() {
  const crash_listing all = node.crashes();
  json::array reports, entries;
  for (const crash_listing::report& r : all.reports)
    reports.push_back(json::object{{"id", r.id},
                                   {"node", to_utf8(r.node)},
                                   {"at_ms", r.at_ms},
                                   {"signal", to_utf8(r.signal)},
                                   {"actor", to_utf8(r.actor)},
                                   {"label", to_utf8(r.label)},
                                   {"key", to_utf8(r.key)},
                                   {"event", to_utf8(r.event)},
                                   {"text", to_utf8(r.text)},
                                   {"resolved", r.resolved},
                                   {"stack", as_array(r.stack)}});
  for (const crash_listing::entry& e : all.quarantine)
    entries.push_back(
        json::object{{"report", e.report},
                     {"scope", e.scope},
                     {"group", to_utf8(e.group)},
                     {"key", to_utf8(e.key)},
                     {"event", to_utf8(e.event)},
                     {"crashes", e.crashes},
                     {"trial_in_ms", e.trial_in_ms ? json::value(*e.trial_in_ms) : json::value{}}});
  return as_json({{"crashes", std::move(reports)}, {"quarantine", std::move(entries)}});
}

response api::implementation::change_quarantine(const request& asked) {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string report = value_of(texts, "report");
  if (why.empty() && (report.empty() || value_of(texts, "action") != "release"))
    why = "the body needs the action `release`, and a report's id or `all`";
  if (!why.empty()) {
    tell({"quarantine", report, who(asked), true, why});
    return refusal(400, why, R"({"action":"release","report":"all"})");
  }
  const auto ended = node.release_quarantine(report == "all" ? "" : report);
  tell({"release", report, who(asked), true, ended ? "done" : ended.error().message()});
  if (!ended) return refusal_of(ended.error());
  return as_json({{"released", *ended}});
}

response api::implementation::steer(const request& asked, const char* action, const char* doing,
                                    result<void> (node_view::*how)()) {
  const std::string me = node.status().name;
  std::string why;
  const auto texts = texts_in(asked.body, why);
  const std::string whom = texts ? value_of(*texts, "node") : std::string{};
  unsigned status = 0;
  if (!texts) status = 400;
  else if (!whom.empty() && whom != me) {
    status = 409;
    why = "this is the node '" + me + "', not '" + whom + "'";
  }
  if (status) {
    tell({action, whom.empty() ? me : whom, who(asked), true, why});
    return refusal(status, why, R"({} or {"node":")" + me + "\"}");
  }
  const auto done = (node.*how)();
  tell({action, me, who(asked), true, done ? "done" : done.error().message()});
  if (!done) return refusal_of(done.error());
  return as_json({{doing, me}}, 202);
}

namespace {

result<void> cannot() { return error{errc::invalid, "this node does not support the operation"}; }

}  // namespace

result<void> node_view::drain() { return cannot(); }
result<void> node_view::undrain() { return cannot(); }
result<void> node_view::restart() { return cannot(); }
result<std::vector<letter_row>> node_view::letters(const std::string&, std::uint64_t) {
  return cannot().error();
}
result<std::uint64_t> node_view::change_queue(const std::string&, const std::string&,
                                              std::uint64_t) {
  return cannot().error();
}
result<state_keys_page> node_view::state_keys(const std::string&, const std::string&,
                                              const std::string&, std::uint32_t) {
  return cannot().error();
}
result<std::string> node_view::state_json(const std::string&, const std::string&) {
  return cannot().error();
}
result<removal_step> node_view::unsubscribe(const std::string&, const std::string&) {
  return cannot().error();
}
result<std::uint64_t> node_view::release_quarantine(const std::string&) { return cannot().error(); }
result<std::string> node_view::catalog(bool) { return cannot().error(); }
result<void> node_view::accept_unreadable() { return cannot(); }
result<migration_step> node_view::migrate_state(const std::string&, const std::string&) {
  return cannot().error();
}
result<bool> node_view::refresh_catalog(const std::string&, bool, bool) { return cannot().error(); }
result<void> node_view::erase_state(const std::string&, const std::string&, bool) {
  return cannot();
}
result<queue_change> node_view::apply_to_queue(const std::string& queue, const std::string& action,
                                               std::uint64_t number) {
  const auto changed = change_queue(queue, action, number);
  if (!changed) return changed.error();
  return queue_change{*changed};
}
result<std::string> node_view::waiting_json(const waiting_selection&) { return cannot().error(); }
result<queue_change> node_view::retry_waiting(const waiting_selection&) { return cannot().error(); }
result<std::string> node_view::pending_json(const std::string&, const std::string&) {
  return cannot().error();
}
result<state_keys_page> node_view::index_keys(const std::string&, const std::vector<std::string>&,
                                              const std::string&, const std::string&,
                                              std::uint32_t) {
  return cannot().error();
}
result<std::shared_ptr<detail::actor_tail>> node_view::open_tail(const std::string&) {
  return cannot().error();
}
result<void> node_view::cut(const std::string&, std::chrono::milliseconds) { return cannot(); }
result<override_outcome> node_view::set_mode(const override_row&) { return cannot().error(); }

}  // namespace coppice::http
