// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/status.hpp>

#include <algorithm>
#include <future>
#include <ostream>
#include <set>
#include <utility>

#include <boost/json.hpp>

namespace coppice::command {

namespace json = boost::json;
using std::chrono::milliseconds;

namespace {

std::string others_text(const http::group_row& g) {
  std::string text;
  for (const http::group_row::place& p : g.places) {
    text += (text.empty() ? "" : ", ") + p.node;
    if (p.bypassed && p.state == "up") text += " (bypassed)";
    else if (p.state != "up") text += " (" + p.state + ')';
  }
  return text.empty() ? "-" : text;
}

/// The groups for which a node has a rank other than 0.
std::set<std::string> ranked_groups(const std::vector<node_groups>& nodes) {
  std::set<std::string> paths;
  for (const node_groups& n : nodes)
    for (const http::group_row& g : n.report.groups)
      if (g.rank > 0 || g.is_on_probation) paths.insert(g.path);
  return paths;
}

std::string rank_text(const http::group_row& g) {
  if (!g.is_hosted) return "-";
  const std::string rank = std::to_string(g.rank);
  if (g.has_given_up) return rank + " (start failed)";
  return g.is_on_probation ? rank + " (on probation)" : rank;
}

/// `12 ms`; below one millisecond in microseconds.
std::string short_time(std::chrono::microseconds time) {
  if (time < milliseconds{1}) return std::to_string(time.count()) + " us";
  return std::to_string(std::chrono::duration_cast<milliseconds>(time).count()) + " ms";
}

std::string failovers(const node_groups& n) {
  std::string text;
  for (const http::group_row& g : n.report.groups) {
    if (g.last_asks == 0) continue;
    text += n.name + ": " + duration_text(g.last_ago) + " ago " + std::to_string(g.last_asks) +
            (g.last_asks == 1 ? " ask of " : " asks of ") + g.path +
            " came back from a lost node; the last was answered after " +
            short_time(g.last_slowest) + '\n';
  }
  return text;
}

/// The rows below the heading are sorted by their first column.
std::string sorted_table(std::vector<std::vector<std::string>> cells) {
  std::stable_sort(cells.begin() + 1, cells.end(),
                   [](const auto& a, const auto& b) { return a.front() < b.front(); });
  std::string out;
  for (const std::string& line : in_columns(cells)) out += line + '\n';
  return out;
}

/// Empty if there is no registry.
std::string registries_table(const std::vector<node_groups>& nodes) {
  std::vector<std::vector<std::string>> cells{{"REGISTRY", "NODE", "ENTRIES", "REGISTERED HERE"}};
  for (const node_groups& n : nodes)
    for (const http::group_report::registry& r : n.report.registries)
      cells.push_back({r.path, n.name, std::to_string(r.entries), std::to_string(r.own_entries)});
  return cells.size() == 1 ? "" : '\n' + sorted_table(std::move(cells));
}

}  // namespace

result<node_groups> read_groups(std::string_view text) {
  try {
    const json::value body = json::parse(text);
    const auto as_text = [](const json::value& v) { return std::string{v.as_string()}; };
    const auto as_number = [](const json::value& v) { return v.to_number<std::uint32_t>(); };
    node_groups n;
    n.name = as_text(body.at("node"));
    n.report.draining = body.at("draining").as_bool();
    n.report.left = body.at("left").as_bool();
    n.report.noticed_first = milliseconds{body.at("noticed_ms").at(0).to_number<std::int64_t>()};
    n.report.noticed_last = milliseconds{body.at("noticed_ms").at(1).to_number<std::int64_t>()};
    for (const auto& g : body.at("groups").as_array()) {
      http::group_row row{as_text(g.at("path")),        as_number(g.at("copies")),
                          as_number(g.at("running")),   as_number(g.at("in_hand")),
                          as_number(g.at("elsewhere")), as_number(g.at("waiting"))};
      for (const auto& p : g.at("places").as_array())
        row.places.push_back({as_text(p.at("node")), as_number(p.at("copies")),
                              as_text(p.at("state")), p.as_object().contains("bypassed")});
      row.sent_again = g.at("sent_again").to_number<std::uint64_t>();
      const json::object& fields = g.as_object();
      row.is_singleton = fields.contains("singleton");
      if (fields.contains("hosted")) row.is_hosted = fields.at("hosted").as_bool();
      if (fields.contains("role")) row.role = as_text(fields.at("role"));
      row.is_added_later = fields.contains("added_later");
      if (fields.contains("rank")) row.rank = as_number(fields.at("rank"));
      row.is_on_probation = fields.contains("on_probation");
      row.has_given_up = fields.contains("start_failed");
      if (fields.contains("staying")) {
        row.staying = as_number(fields.at("staying"));
        for (const auto& each : fields.at("staying_examples").as_array())
          row.staying_examples.push_back(as_text(each));
      }
      if (const auto* last = g.as_object().if_contains("last_failover")) {
        row.last_asks = as_number(last->at("asks"));
        row.last_slowest =
            std::chrono::microseconds{last->at("slowest_us").to_number<std::int64_t>()};
        row.last_ago = milliseconds{last->at("ago_ms").to_number<std::int64_t>()};
      }
      n.report.groups.push_back(std::move(row));
    }
    if (const auto* registries = body.as_object().if_contains("registries"))
      for (const auto& r : registries->as_array())
        n.report.registries.push_back({as_text(r.at("path")),
                                       r.at("entries").to_number<std::uint64_t>(),
                                       r.at("own_entries").to_number<std::uint64_t>()});
    return n;
  } catch (const std::exception& e) {
    return error{errc::failed, std::string{"the response is not from a Coppice node: "} + e.what()};
  }
}

std::vector<std::string> staying_keys(const node_groups& node) {
  std::vector<std::string> lines;
  for (const http::group_row& g : node.report.groups) {
    if (g.staying == 0) continue;
    std::string& line = lines.emplace_back(
        std::to_string(g.staying) + (g.staying == 1 ? " actor of " : " actors of ") + g.path +
        (g.staying == 1 ? " stays until it is idle" : " stay until they are idle"));
    for (const std::string& each : g.staying_examples) line += "; " + each;
  }
  return lines;
}

std::string groups_table(const std::vector<node_groups>& nodes) {
  std::vector<std::vector<std::string>> cells{
      {"GROUP", "NODE", "REPLICAS", "IN FLIGHT", "ELSEWHERE", "WAITING", "ALSO ON"}};
  const std::set<std::string> ranked = ranked_groups(nodes);
  if (!ranked.empty()) cells.front().emplace_back("RANK");
  std::string below;
  const auto asked = std::find_if(nodes.begin(), nodes.end(),
                                  [](const node_groups& n) { return n.trouble.empty(); });
  for (const node_groups& n : nodes) {
    if (!n.trouble.empty()) below += n.name + ": " + n.trouble + '\n';
    if (n.report.draining)
      below += n.name + (n.report.left ? ": is drained\n" : ": is being drained\n");
    for (const http::group_row& g : n.report.groups) {
      cells.push_back({g.path, n.name,
                       g.running == g.copies
                           ? std::to_string(g.copies)
                           : std::to_string(g.running) + " of " + std::to_string(g.copies),
                       std::to_string(g.in_hand), std::to_string(g.elsewhere),
                       std::to_string(g.waiting), others_text(g)});
      if (!ranked.empty()) cells.back().push_back(ranked.contains(g.path) ? rank_text(g) : "-");
    }
    for (const std::string& line : staying_keys(n)) below += n.name + ": " + line + '\n';
    below += failovers(n);
  }
  if (cells.size() == 1)
    return below + (asked == nodes.end() && !nodes.empty() ? "" : "no groups\n") +
           registries_table(nodes);
  std::string out = sorted_table(std::move(cells));
  out += "A node whose process ends is noticed at once, a silent one after " +
         duration_text(asked->report.noticed_first) + " to " +
         duration_text(asked->report.noticed_last) + ".\n";
  return out + below + registries_table(nodes);
}

int show_groups(const cluster_config& config, const std::vector<std::string>& names, bool as_json,
                const terminal& to) {
  const auto nodes = chosen(config, names);
  if (!nodes) {
    to.err << sentence(nodes.error()) << '\n';
    return exit_usage;
  }
  std::vector<std::future<result<std::string>>> asked;
  for (const node_config& node : *nodes)
    asked.push_back(
        std::async(std::launch::async, [&] { return answer_of(config, node, "/api/groups"); }));
  std::vector<node_groups> all;
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto text = asked[i].get();
    auto read = text ? read_groups(*text) : result<node_groups>{text.error()};
    if (!read) read = node_groups{(*nodes)[i].name, sentence(read.error())};
    if (as_json)
      to.out << (text ? *text
                      : json::serialize(
                            json::object{{"node", read->name}, {"error", read->trouble}}) +
                            '\n');
    all.push_back(std::move(*read));
  }
  if (!as_json) to.out << groups_table(all);
  const bool whole =
      std::all_of(all.begin(), all.end(), [](const node_groups& n) { return n.trouble.empty(); });
  return whole ? 0 : exit_failed;
}

}  // namespace coppice::command
