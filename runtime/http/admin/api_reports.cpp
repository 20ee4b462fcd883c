// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_reports_private.hpp>

#include <coppice/runtime/http/admin/api_support_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <utility>

namespace coppice::http {

namespace json = boost::json;

response report_groups(node_view& node) {
  const group_report report = node.groups();
  json::array all;
  for (const group_row& g : report.groups) {
    json::array places;
    for (const group_row::place& p : g.places) {
      places.push_back(json::object{{"node", p.node}, {"copies", p.copies}, {"state", p.state}});
      if (p.bypassed) places.back().as_object()["bypassed"] = true;
    }
    json::object row{{"path", to_utf8(g.path)},     {"copies", g.copies},
                     {"running", g.running},        {"in_hand", g.in_hand},
                     {"elsewhere", g.elsewhere},    {"waiting", g.waiting},
                     {"places", std::move(places)}, {"sent_again", g.sent_again}};
    if (g.is_singleton) row["singleton"] = true;
    row["hosted"] = g.is_hosted;
    if (g.role) row["role"] = to_utf8(*g.role);
    if (g.is_added_later) row["added_later"] = true;
    if (g.last_asks > 0)
      row["last_failover"] = json::object{{"asks", g.last_asks},
                                          {"slowest_us", g.last_slowest.count()},
                                          {"ago_ms", g.last_ago.count()}};
    if (g.rank > 0) row["rank"] = g.rank;
    if (g.is_on_probation) row["on_probation"] = true;
    if (g.has_given_up) row["start_failed"] = true;
    if (g.staying > 0) {
      row["staying"] = g.staying;
      row["staying_examples"] = json::value_from(g.staying_examples);
    }
    all.push_back(std::move(row));
  }
  json::object body{{"node", node.status().name},
                    {"draining", report.draining},
                    {"left", report.left},
                    {"noticed_ms", {report.noticed_first.count(), report.noticed_last.count()}},
                    {"groups", std::move(all)}};
  json::array registries;
  for (const group_report::registry& r : report.registries)
    registries.push_back(json::object{
        {"path", to_utf8(r.path)}, {"entries", r.entries}, {"own_entries", r.own_entries}});
  if (!registries.empty()) body["registries"] = std::move(registries);
  return as_json(body);
}

response report_queues(node_view& node) {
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

response report_topics(node_view& node) {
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

response report_catalog(node_view& node, const request& asked) {
  auto report = node.catalog(value_of(asked.query, "store") == "true");
  if (!report) return refusal_of(report.error());
  return {.content_type = "application/msgpack", .body = std::move(*report)};
}

response report_crashes(node_view& node) {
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

}  // namespace coppice::http
