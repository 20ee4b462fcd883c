// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/node_json_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/failure_type_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdio>
#include <initializer_list>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

namespace coppice::dashboard {

namespace json = boost::json;
using http::to_utf8;

namespace {

using metric_list = std::vector<http::metric>;

const std::vector<http::sample>& samples_of(const metric_list& all, std::string_view metric) {
  static const std::vector<http::sample> none;
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const http::metric& m) { return m.name == metric; });
  return found == all.end() ? none : found->samples;
}

std::string label_of(const http::sample& s, std::string_view label) {
  for (const auto& [key, value] : s.labels)
    if (key == label) return value;
  return {};
}

std::int64_t total_of(const metric_list& all, std::string_view metric) {
  double sum = 0;
  for (const http::sample& s : samples_of(all, metric)) sum += s.value;
  return static_cast<std::int64_t>(sum);
}

std::int64_t failures_of(const metric_list& all,
                         std::initializer_list<detail::failure_type> types) {
  double sum = 0;
  for (const http::sample& s : samples_of(all, "coppice_failures_total"))
    for (const detail::failure_type type : types)
      if (label_of(s, "kind") == traits_of(type).name) sum += s.value;
  return static_cast<std::int64_t>(sum);
}

bool is_of_runtime_actor(const http::sample& s) {
  return std::any_of(s.labels.begin(), s.labels.end(), [](const auto& label) {
    return label.first == "class" && label.second.starts_with("coppice::");
  });
}

/// Adds up the application's series, and counts each bucket without those before it.
json::object histogram_of(const metric_list& all, std::string_view metric) {
  std::array<std::uint64_t, detail::metric_bounds.size() + 1> counts{};
  double sum = 0;
  for (const http::sample& s : samples_of(all, metric)) {
    if (s.buckets.size() != counts.size() || is_of_runtime_actor(s)) continue;
    sum += s.value;
    std::uint64_t below = 0;
    for (std::size_t i = 0; i < counts.size(); ++i)
      counts[i] += s.buckets[i].count - std::exchange(below, s.buckets[i].count);
  }
  return {{"sum", sum}, {"buckets", json::array(counts.begin(), counts.end())}};
}

void add_metrics(const metric_list& all, json::object& to) {
  using type = detail::failure_type;
  const std::int64_t other_failures = failures_of(
      all, {type::start, type::retry_later, type::delivery, type::reminder, type::postponed,
            type::refusal, type::quarantine, type::one_way_error, type::connection});
  to["counters"] = json::object{{"http_responses", total_of(all, "coppice_http_responses_total")},
                                {"messages", total_of(all, "coppice_messages_total")},
                                {"http_errors", failures_of(all, {type::response, type::frame})},
                                {"deliveries", total_of(all, "coppice_queue_handled_total")},
                                {"crashes", total_of(all, "coppice_crashes_total")},
                                {"restarts", total_of(all, "coppice_restarts_total")},
                                {"dead_letters", total_of(all, "coppice_dead_letters_total")},
                                {"other_failures", other_failures}};
  to["gauges"] = json::object{{"queue_waiting", total_of(all, "coppice_queue_waiting")},
                              {"queue_dead", total_of(all, "coppice_queue_dead")},
                              {"outbox_waiting", total_of(all, "coppice_outbox_waiting")},
                              {"group_waiting", total_of(all, "coppice_group_waiting")},
                              {"parked", total_of(all, "coppice_parked")},
                              {"actors", total_of(all, "coppice_actors")},
                              {"memory_bytes", total_of(all, "process_resident_memory_bytes")}};
  json::array lags;
  for (const http::sample& s : samples_of(all, "coppice_queue_lag"))
    lags.push_back(json::object{{"queue", to_utf8(label_of(s, "queue"))},
                                {"records", static_cast<std::int64_t>(s.value)}});
  if (!lags.empty()) to["lags"] = std::move(lags);
  to["bounds"] = json::array(detail::metric_bounds.begin(), detail::metric_bounds.end());
  to["histograms"] =
      json::object{{"http", histogram_of(all, "coppice_http_seconds")},
                   {"turn", histogram_of(all, "coppice_turn_seconds")},
                   {"store", histogram_of(all, "coppice_store_seconds")},
                   {"queue_delay", histogram_of(all, "coppice_queue_delay_seconds")}};
}

json::array text_array(const std::vector<std::string>& texts) {
  json::array all;
  for (const std::string& text : texts) all.emplace_back(to_utf8(text));
  return all;
}

std::string span_id_text(std::uint64_t id) {
  char digits[17];
  std::snprintf(digits, sizeof digits, "%016" PRIx64, id);
  return id == 0 ? "" : digits;
}

const char* span_kind_text(detail::span_kind kind) {
  switch (kind) {
    case detail::span_kind::server: return "server";
    case detail::span_kind::client: return "client";
    case detail::span_kind::consumer: return "consumer";
    case detail::span_kind::internal: break;
  }
  return "internal";
}

double in_microseconds(std::chrono::nanoseconds time) {
  return std::chrono::duration<double, std::micro>{time}.count();
}

json::array row_array(const std::vector<tree_row>& rows) {
  constexpr std::size_t max_reason_bytes = 1'000;
  json::array all;
  for (const auto& [path, child] : rows) {
    json::object row{{"path", to_utf8(path)},
                     {"id", to_utf8(child.id)},
                     {"kind", to_utf8(child.type)},
                     {"supervisor", child.kind == child_kind::supervisor},
                     {"state", std::string{name(child.state)}},
                     {"incarnation", child.incarnation},
                     {"restarts", child.restarts},
                     {"last_reason", to_utf8(detail::clipped(child.last_reason, max_reason_bytes))},
                     {"last_ended_ms", child.last_ended.count()},
                     {"up_ms", child.up.count()},
                     {"waiting", child.waiting},
                     {"handled", child.handled}};
    if (const detail::cell* const x = detail_ref::get(child.address); x && x->owned_count() > 0)
      row["owned_children"] = x->owned_count();
    if (child.pid != 0) row.insert({{"pid", child.pid}, {"memory_bytes", child.memory_bytes}});
    if (!child.label.empty()) row["label"] = to_utf8(child.label);
    if (child.next_attempt) row["next_attempt_ms"] = child.next_attempt->count();
    all.push_back(std::move(row));
  }
  return all;
}

}  // namespace

std::string summary_json(const summary_parts& parts) {
  const json::value members = json::parse(to_utf8(parts.members));
  const json::value groups = json::parse(to_utf8(parts.groups));
  const json::object& node = members.as_object();
  json::object body{{"at_ms", parts.at_ms}, {"live", parts.live}};
  for (const char* key : {"node", "incarnation", "up_ms", "ready", "store", "problems", "build"})
    if (const json::value* const value = node.if_contains(key)) body[key] = *value;
  for (const char* key : {"reasons", "degraded", "missing", "brokers", "modes", "overloaded"})
    body[key] = node.contains(key) ? node.at(key) : json::array{};
  if (const json::value* const config = node.if_contains("config")) {
    body["program"] = config->at("program");
    body["config_digest"] = config->at("digest");
  }
  json::array peers;
  for (const json::value& m : node.at("members").as_array())
    if (m.at("name") != node.at("node"))
      peers.push_back(json::object{{"name", m.at("name")},
                                   {"opinion", m.at("opinion")},
                                   {"bypassed", m.as_object().contains("bypassed")},
                                   {"why", m.at("why")},
                                   {"since_ms", m.at("since_ms")}});
  body["members"] = std::move(peers);
  body["draining"] = groups.at("draining");
  body["groups"] = groups.at("groups");
  if (const json::value* const registries = groups.as_object().if_contains("registries"))
    body["registries"] = *registries;
  body["durable_groups"] = text_array(parts.durable_groups);
  body["queues"] = text_array(parts.queues);
  add_metrics(parts.metrics, body);
  return json::serialize(body);
}

std::string outbox_json(const std::vector<http::metric>& metrics) {
  json::array receivers;
  for (const http::sample& s : samples_of(metrics, "coppice_outbox_waiting"))
    receivers.push_back(json::object{{"receiver", to_utf8(label_of(s, "receiver"))},
                                     {"waiting", static_cast<std::int64_t>(s.value)}});
  return json::serialize(json::object{{"receivers", std::move(receivers)}});
}

std::string timeline_json(const std::vector<timeline_event>& events) {
  json::array all;
  for (const timeline_event& e : events) {
    json::object row{{"id", std::to_string(e.id)},
                     {"at_ms", e.at_ms},
                     {"kind", std::string{name_of(e.kind)}},
                     {"subject", to_utf8(e.subject)},
                     {"text", to_utf8(e.text)},
                     {"count", e.count}};
    if (!e.trace.empty()) row["trace"] = e.trace;
    all.push_back(std::move(row));
  }
  return json::serialize(json::object{{"events", std::move(all)}});
}

std::string spans_json(const std::vector<detail::span_record>& spans) {
  json::array all;
  for (const detail::span_record& s : spans) {
    json::object attributes;
    for (const detail::span_attribute& a : s.attributes) {
      const auto* const text = std::get_if<std::string>(&a.value);
      attributes[std::string{a.key}] =
          text ? to_utf8(*text) : std::to_string(std::get<std::int64_t>(a.value));
    }
    // Microseconds since 1970 are below 2^53, so JavaScript keeps them exact.
    all.push_back(json::object{{"trace", detail::hex_of(s.trace)},
                               {"id", span_id_text(s.id)},
                               {"parent", span_id_text(s.parent)},
                               {"kind", span_kind_text(s.kind)},
                               {"name", to_utf8(s.name)},
                               {"actor", to_utf8(s.actor)},
                               {"class", to_utf8(s.actor_class)},
                               {"at_us", s.start.time_since_epoch() / std::chrono::microseconds{1}},
                               {"duration_us", in_microseconds(s.duration)},
                               {"wait_us", in_microseconds(s.wait)},
                               {"commit_us", in_microseconds(s.commit)},
                               {"outcome", std::string{s.outcome}},
                               {"cause", to_utf8(s.cause)},
                               {"attributes", std::move(attributes)}});
  }
  return json::serialize(json::object{{"spans", std::move(all)}});
}

std::string children_json(const children_page& page, std::size_t offset) {
  return json::serialize(json::object{{"path", to_utf8(page.path)},
                                      {"strategy", std::string{name(page.strategy)}},
                                      {"total", page.total},
                                      {"offset", offset},
                                      {"children", row_array(page.rows)}});
}

std::string search_json(const search_result& found) {
  return json::serialize(json::object{{"matches", row_array(found.rows)}, {"more", found.more}});
}

}  // namespace coppice::dashboard
