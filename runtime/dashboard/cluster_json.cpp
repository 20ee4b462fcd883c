// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/cluster_json_private.hpp>

#include <coppice/runtime/dashboard/timeline_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <map>
#include <utility>

#include <boost/json.hpp>

namespace coppice::dashboard {

namespace json = boost::json;

namespace {

/// Empty if the body is not an object.
json::object object_in(const node_reply& reply) {
  boost::system::error_code failure;
  json::value parsed = json::parse(reply.body, failure);
  return parsed.is_object() ? std::move(parsed.get_object()) : json::object{};
}

double number_at(const json::object& row, const char* key) {
  const json::value* const found = row.if_contains(key);
  return found && found->is_number() ? found->to_number<double>() : 0;
}

std::string text_at(const json::object& row, const char* key) {
  const json::value* const found = row.if_contains(key);
  return found && found->is_string() ? std::string{found->get_string()} : std::string{};
}

/// The rows of all nodes, each with its node's name.
struct merged_rows {
  merged_rows(const std::vector<node_result>& results, const char* key) {
    for (const node_result& r : results) {
      json::object body = r.reply.status == 200 ? object_in(r.reply) : json::object{};
      json::array* const listed = body[key].if_array();
      if (!listed || r.is_late) missing.emplace_back(r.node->name);
      if (!listed) continue;
      for (json::value& row : *listed) {
        if (!row.is_object()) continue;
        rows.push_back(std::move(row.get_object()));
        rows.back()["node"] = r.node->name;
      }
    }
  }

  /// `sign` is -1 for the highest first.
  void sort_by(const char* key, double sign) {
    std::stable_sort(rows.begin(), rows.end(), [&](const json::object& a, const json::object& b) {
      return sign * number_at(a, key) < sign * number_at(b, key);
    });
  }

  std::vector<json::object> rows;
  json::array missing;
};

const char* status_of(const node_result& r, bool has_summary) {
  if (r.reply.status == 502) return "unreachable";
  return has_summary && !r.is_late ? "ok" : "slow";
}

}  // namespace

std::string cluster_json(const viewer& from, const std::vector<node_result>& summaries) {
  json::array nodes;
  for (const node_result& r : summaries) {
    json::object body = object_in(r.reply);
    const bool has_summary = r.reply.status == 200 && !body.empty();
    json::array roles;
    for (const std::string& role : r.node->roles) roles.emplace_back(http::to_utf8(role));
    json::object row{{"name", r.node->name},
                     {"url", r.node->url},
                     {"zone", http::to_utf8(r.node->zone)},
                     {"roles", std::move(roles)},
                     {"may_act", from.node_is_admin || r.node->name == from.node},
                     {"status", status_of(r, has_summary)}};
    if (has_summary) {
      row["age_ms"] = r.age.count();
      row["summary"] = std::move(body);
    } else {
      row["error"] = body.empty() ? "its reply cannot be read" : text_at(body, "error");
    }
    nodes.push_back(std::move(row));
  }
  return json::serialize(json::object{{"cluster", from.cluster},
                                      {"node", from.node},
                                      {"may_post", from.may_post},
                                      {"admin", from.node_is_admin},
                                      {"nodes", std::move(nodes)}});
}

std::string merged_timeline_json(const std::vector<node_result>& timelines) {
  merged_rows all{timelines, "events"};
  all.sort_by("at_ms", -1);
  std::map<std::string, std::size_t> by_kind;
  json::array events;
  for (json::object& event : all.rows)
    if (++by_kind[text_at(event, "kind")] <= timeline::max_events_per_kind)
      events.push_back(std::move(event));
  return json::serialize(json::object{{"events", std::move(events)}, {"missing", all.missing}});
}

std::string slowest_traces_json(const std::vector<node_result>& slowest) {
  constexpr std::size_t max_traces = 50;
  merged_rows all{slowest, "spans"};
  all.sort_by("duration_us", -1);
  // A trace is named after its first span: an inner one may succeed after its caller has timed out.
  std::map<std::string, const json::object*> first;
  for (const json::object& span : all.rows) {
    const json::object*& known = first[text_at(span, "trace")];
    if (!known || number_at(span, "at_us") < number_at(*known, "at_us")) known = &span;
  }
  json::array traces;
  for (const json::object& longest : all.rows) {
    const auto entry = first.extract(text_at(longest, "trace"));
    if (traces.size() == max_traces || !entry) continue;
    const json::object& span = *entry.mapped();
    json::object row{{"at_ms", number_at(span, "at_us") / 1'000},
                     {"duration_us", number_at(longest, "duration_us")}};
    for (const char* key : {"trace", "node", "name", "actor", "outcome"})
      row[key] = text_at(span, key);
    if (const json::value* const found = span.if_contains("attributes");
        found && found->is_object())
      row["path"] = text_at(found->get_object(), "url.path");
    traces.push_back(std::move(row));
  }
  return json::serialize(json::object{{"traces", std::move(traces)}, {"missing", all.missing}});
}

std::optional<std::string> merged_trace_json(const std::string& id,
                                             const std::vector<node_result>& spans) {
  merged_rows all{spans, "spans"};
  if (all.rows.empty()) return std::nullopt;
  all.sort_by("at_us", 1);
  const double first = number_at(all.rows.front(), "at_us");
  double duration = 0;
  json::array rows;
  for (json::object& span : all.rows) {
    const double start = number_at(span, "at_us") - first;
    duration = std::max(duration, start + number_at(span, "duration_us"));
    span["start_us"] = start;
    rows.push_back(std::move(span));
  }
  return json::serialize(json::object{{"trace", id},
                                      {"at_ms", first / 1'000},
                                      {"duration_us", duration},
                                      {"spans", std::move(rows)},
                                      {"missing", all.missing}});
}

std::string not_admin_json(const std::string& serving, const node_entry& target) {
  return json::serialize(json::object{
      {"error", "node " + serving + " needs the role `admin` to do this on node " + target.name},
      {"hint", target.url.empty() ? "use the dashboard of a node with the role `admin`"
                                  : "use the dashboard at " + target.url},
      {"url", target.url}});
}

}  // namespace coppice::dashboard
