// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/admin/mode_text.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/config/store_zones_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <algorithm>
#include <cstdio>
#include <future>
#include <map>
#include <ostream>
#include <set>
#include <utility>

#include <boost/json.hpp>

namespace coppice::command {

namespace json = boost::json;
using std::chrono::milliseconds;

namespace {

constexpr std::size_t incarnation_shown = 8;

/// Two answers of one node: what was read, and its text.
struct answer {
  node_row row;
  std::string text;
};

answer ask(const cluster_config& config, const node_config& node) {
  answer a;
  a.row.name = node.name;
  const auto got = answer_of(config, node, "/api/members");
  auto row = got ? read_members(*got) : result<node_row>{got.error()};
  if (!row) {
    a.row.trouble = sentence(row.error());
    a.row.is_foreign = is_other_cluster(row.error());
  } else if (row->name != node.name) {  // two nodes with swapped addresses
    a.row.trouble = node.http + " is the node '" + row->name + "'";
  } else {
    a.row = std::move(*row);
    a.text = *got;
  }
  a.row.optional = node.is_optional();
  return a;
}

std::vector<answer> ask_all(const cluster_config& config, const std::vector<node_config>& nodes) {
  std::vector<std::future<answer>> asked;
  asked.reserve(nodes.size());
  for (const node_config& node : nodes)
    asked.push_back(std::async(std::launch::async, [&config, &node] { return ask(config, node); }));
  std::vector<answer> all;
  all.reserve(asked.size());
  for (auto& a : asked) all.push_back(a.get());
  return all;
}

std::string opinions_text(const node_row& row) {
  std::string text;
  for (const auto& [name, opinion] : row.opinions) {
    if (opinion != "absent") text += (text.empty() ? "" : ", ") + name + ' ' + opinion;
    if (std::ranges::find(row.bypassed, name) != row.bypassed.end()) text += " (bypassed)";
  }
  return text.empty() ? "-" : text;
}

std::string range_lines(const std::vector<node_config>& nodes, const std::vector<node_row>& rows) {
  std::map<std::string, std::pair<node_count, unsigned>> ranges;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (nodes[i].range.empty()) continue;
    auto& [count, running] = ranges[nodes[i].range];
    count = nodes[i].count;
    running += rows[i].trouble.empty() ? 1 : 0;
  }
  std::string text;
  for (const auto& [name, range] : ranges)
    text += "range " + name + ": " + std::to_string(range.second) + " running, min " +
            std::to_string(range.first.min) + ", max " + std::to_string(range.first.max) + '\n';
  return text;
}

/// Empty if all nodes with the service of `of` have its build. A cluster may have several programs.
std::string different_builds(const std::vector<node_row>& rows, const node_row& of) {
  std::string list;
  bool differs = false;
  for (const node_row& r : rows) {
    if (of.build.empty() || !r.trouble.empty() || r.service != of.service) continue;
    differs = differs || r.build != of.build;
    list += (list.empty() ? "" : ", ") + r.name + ' ' + r.build.substr(0, incarnation_shown);
  }
  return differs ? "the nodes run different builds: " + list : "";
}

std::string store_member_lines(const json::array& members) {
  std::string text;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const auto word = [&](const char* key) { return std::string{members[i].at(key).as_string()}; };
    const auto mib = [&](const char* key) {
      return std::to_string(members[i].at(key).to_number<std::uint64_t>() >> 20);
    };
    text += "store member " + std::to_string(i + 1) + " at " + word("address") + ": " +
            word("role") +
            (word("reason").empty() ? ", " + mib("bytes") + " of " + mib("quota_bytes") + " MiB\n"
                                    : " (" + word("reason") + ")\n");
  }
  return text;
}

/// A line for each shard. Where the nodes disagree, a line for each view names its nodes.
std::string store_shard_lines(const std::vector<node_row>& rows) {
  std::map<std::size_t, std::map<std::string, std::string>> nodes_by_view;
  for (const node_row& r : rows)
    for (std::size_t i = 0; i < r.shards.size(); ++i) {
      std::string& names = nodes_by_view[i][r.shards[i].name + ": " + r.shards[i].state];
      names += (names.empty() ? " for " : ", ") + r.name;
    }
  std::string text;
  for (const auto& [number, views] : nodes_by_view)
    for (const auto& [view, names] : views)
      text += "store shard " + std::to_string(number) + (number == 0 ? " (home) at " : " at ") +
              view + (views.size() > 1 ? names : "") + '\n';
  return text;
}

/// Throws if the response is malformed.
void read_store_report(const json::object& store, node_row& into) {
  const auto as_text = [](const json::value& v) { return std::string{v.as_string()}; };
  const auto commits_in = [](const json::object& of) -> std::uint64_t {
    const json::value* const number = of.if_contains("commits");
    return number ? number->to_number<std::uint64_t>() : 0;
  };
  const auto writer_in = [&](const json::object& of) {
    return of.contains("writer") ? as_text(of.at("writer")) : std::string{};
  };
  into.store_commits = commits_in(store);
  into.store_writer = writer_in(store);
  into.store_location = as_text(store.at("location"));
  into.store_state = as_text(store.at("state"));
  into.store_reason = as_text(store.at("reason"));
  if (const auto* id = store.if_contains("identity")) into.store_identity = as_text(*id);
  if (const auto* members = store.if_contains("members"))
    into.store_members = store_member_lines(members->as_array());
  if (const auto* shards = store.if_contains("shards"))
    for (const json::value& s : shards->as_array())
      into.shards.push_back({.name = as_text(s.at("location")),
                             .state = as_text(s.at("state")),
                             .reason = as_text(s.at("reason")),
                             .commits = commits_in(s.as_object()),
                             .writer = writer_in(s.as_object())});
}

/// Throws if the response is malformed.
http::mode_report read_mode_report(const json::object& body) {
  const auto as_text = [](const json::value& v) { return std::string{v.as_string()}; };
  http::mode_report report;
  for (const json::value& m : body.at("modes").as_array())
    report.modes.push_back({as_text(m.at("name")), m.at("on").as_bool(), as_text(m.at("set")),
                            as_text(m.at("cause")),
                            milliseconds{m.at("since_ms").to_number<std::int64_t>()}});
  if (const json::value* const overrides = body.if_contains("overrides"))
    for (const json::value& o : overrides->as_array())
      report.overrides.push_back(
          {as_text(o.at("mode")), as_text(o.at("set")), std::stoull(as_text(o.at("stamp")))});
  if (const json::value* const paths = body.if_contains("overloaded"))
    for (const json::value& path : paths->as_array()) report.overloaded.push_back(as_text(path));
  return report;
}

}  // namespace

bool is_seen_as(const std::vector<node_row>& all, const std::string& name,
                std::string_view opinion) {
  for (const node_row& row : all)
    for (const auto& [member, held] : row.opinions)
      if (member == name && held == opinion) return true;
  return false;
}

result<void> check_protocols(const std::vector<node_row>& all) {
  for (const node_row& row : all)
    if (row.protocol != detail::protocol_version)
      return error{errc::failed,
                   detail::protocol_difference("node " + row.name, row.protocol, "this command") +
                       "; " + detail::full_stop_advice};
  return {};
}

result<node_row> read_members(std::string_view text) {
  try {
    const json::value body = json::parse(text);
    const auto as_text = [](const json::value& v) { return std::string{v.as_string()}; };
    node_row row;
    row.name = as_text(body.at("node"));
    const auto* const protocol = body.as_object().if_contains("protocol");
    row.protocol = protocol ? protocol->to_number<std::uint32_t>() : 1;
    row.ready = body.at("ready").as_bool();
    for (const auto& reason : body.at("reasons").as_array()) row.reasons.push_back(as_text(reason));
    if (const auto* const flag = body.as_object().if_contains("stopping"))
      row.stopping = flag->as_bool();
    if (const auto* const flag = body.as_object().if_contains("held_back"))
      row.held_back = flag->as_bool();
    row.incarnation = as_text(body.at("incarnation"));
    row.up = milliseconds{body.at("up_ms").to_number<std::int64_t>()};
    row.actors = body.at("actors").to_number<std::uint64_t>();
    row.restarts = body.at("restarts").to_number<std::uint64_t>();
    row.dead_letters = body.at("dead_letters").to_number<std::uint64_t>();
    for (const auto& member : body.at("members").as_array()) {
      row.opinions.emplace_back(as_text(member.at("name")), as_text(member.at("opinion")));
      if (member.as_object().contains("bypassed"))
        row.bypassed.push_back(row.opinions.back().first);
      const auto* life = member.as_object().if_contains("incarnation");
      row.lives.push_back(life ? as_text(*life) : std::string{});
    }
    for (const auto& [name, into] : {std::pair{"missing", &row.missing},
                                     {"degraded", &row.degraded},
                                     {"warnings", &row.warnings},
                                     {"last_crashes", &row.warnings},
                                     {"incidents", &row.warnings},
                                     {"incidents", &row.incidents},
                                     {"unreadable", &row.unreadable}})
      if (const auto* list = body.as_object().if_contains(name))
        for (const auto& line : list->as_array()) into->push_back(as_text(line));
    row.has_problems = body.as_object().contains("problems") || !row.degraded.empty();
    if (const auto* problems = body.as_object().if_contains("problems"))
      for (const json::value& p : problems->as_array()) {
        if (p.at("kind") == "quarantine" && p.at("subject") != "") ++row.quarantined_groups;
        if (p.at("kind") == "stranded_state") row.stranded_state = as_text(p.at("text"));
      }
    if (const auto* failures = body.as_object().if_contains("failures"))
      for (const json::value& f : failures->as_array())
        row.failures.push_back({as_text(f.at("kind")), as_text(f.at("path")), as_text(f.at("text")),
                                milliseconds{f.at("ago_ms").to_number<std::int64_t>()}});
    if (const auto* config = body.as_object().if_contains("config")) {
      row.program = as_text(config->at("program"));
      row.config_digest = as_text(config->at("digest"));
    }
    if (const auto* build = body.as_object().if_contains("build")) {
      row.service = as_text(build->at("service"));
      row.build = as_text(build->at("id"));
    }
    if (const auto* store = body.as_object().if_contains("store"))
      read_store_report(store->as_object(), row);
    if (body.as_object().contains("modes")) row.modes = read_mode_report(body.as_object());
    if (const auto* faults = body.as_object().if_contains("faults"))
      row.cut_from = json::value_to<std::vector<std::string>>(faults->at("cut_from"));
    return row;
  } catch (const std::exception& e) {
    return error{errc::failed, std::string{"the response is not from a Coppice node: "} + e.what()};
  }
}

std::string duration_text(milliseconds time) {
  const auto s = time.count() / 1'000;
  char text[48];
  if (s < 60) std::snprintf(text, sizeof text, "%.1f s", static_cast<double>(time.count()) / 1'000);
  else if (s < 3'600)
    std::snprintf(text, sizeof text, "%lld min %lld s", static_cast<long long>(s / 60),
                  static_cast<long long>(s % 60));
  else if (s < 86'400)
    std::snprintf(text, sizeof text, "%lld h %lld min", static_cast<long long>(s / 3'600),
                  static_cast<long long>(s % 3'600 / 60));
  else
    std::snprintf(text, sizeof text, "%lld d %lld h", static_cast<long long>(s / 86'400),
                  static_cast<long long>(s % 86'400 / 3'600));
  return text;
}

std::vector<std::string> latest_failures(const std::vector<node_row>& rows, milliseconds max_age) {
  std::multimap<milliseconds, std::pair<std::string, std::string>> by_age;  // kind and text
  for (const node_row& r : rows)
    for (const http::recent_failure_row& f : r.failures)
      if (f.ago <= max_age)
        by_age.insert({f.ago, {f.kind, " ago at " + r.name + ':' + f.path + ", " + f.text}});
  std::set<std::string> kinds;
  std::vector<std::string> lines;
  for (const auto& [age, failure] : by_age)
    if (kinds.insert(failure.first).second)
      lines.push_back(
          detail::escaped(duration_text(age) + failure.second, detail::escape_style::line));
  return lines;
}

std::string status_table(const std::vector<node_row>& rows) {
  std::vector<std::vector<std::string>> cells{
      {"NODE", "STATE", "INCARNATION", "UP", "ACTORS", "RESTARTS", "DEAD LETTERS", "SEES"}};
  for (const node_row& r : rows) {
    const bool is_lost = r.optional && is_seen_as(rows, r.name, "unreachable");
    if (!r.trouble.empty())
      cells.push_back({r.name,
                       r.is_foreign ? "other cluster"
                       : is_lost    ? "lost"
                                    : "no answer",
                       "", "", "", "", "", ""});
    else
      cells.push_back({r.name,
                       !r.ready             ? "not ready"
                       : r.degraded.empty() ? "ready"
                                            : "degraded",
                       r.incarnation.substr(0, incarnation_shown), duration_text(r.up),
                       std::to_string(r.actors), std::to_string(r.restarts),
                       std::to_string(r.dead_letters), opinions_text(r)});
  }
  const std::vector<std::string> lines = in_columns(cells);
  std::string out;
  for (std::size_t n = 0; n < lines.size(); ++n) {
    out += lines[n] + '\n';
    if (n == 0) continue;
    const node_row& r = rows[n - 1];
    if (!r.trouble.empty()) out += "  " + r.trouble + '\n';
    for (const std::string& reason : r.reasons) out += "  " + reason + '\n';
    for (const std::string& child : r.missing) out += "  " + child + '\n';
    for (const std::string& outage : r.degraded) out += "  " + outage + '\n';
    for (const std::string& peer : r.cut_from.value_or(std::vector<std::string>{}))
      out += "  an injected fault discards all direct traffic from " + peer + '\n';
    for (const std::string& line : mode_status_lines(r.modes)) out += "  " + line + '\n';
  }
  const auto insight = [](const node_row& r) {  // one node may be cut off from the members
    return r.store_members.empty() ? 0 : r.store_state == "unreachable" ? 1 : 2;
  };
  if (!rows.empty()) out += std::ranges::max_element(rows, {}, insight)->store_members;
  out += store_shard_lines(rows);
  std::set<std::string> warnings;
  if (const auto same = check_protocols(rows); !same) warnings.insert(sentence(same.error()));
  for (const node_row& r : rows) {
    warnings.insert(r.warnings.begin(), r.warnings.end());
    if (std::string text = different_builds(rows, r); !text.empty())
      warnings.insert(std::move(text));
    if (r.cut_from) warnings.insert("cluster.allow_faults is on, so `coppice chaos` can cut links");
  }
  for (const std::string& warning : warnings) out += "warning: " + warning + '\n';
  for (const std::string& line : latest_failures(rows, milliseconds::max()))
    out += "failure: " + line + '\n';
  return out;
}

std::vector<node_row> look_at_all(const cluster_config& config) {
  std::vector<node_row> rows;
  for (answer& a : ask_all(config, config.nodes)) rows.push_back(std::move(a.row));
  return rows;
}

int show_status(const cluster_config& config, const std::vector<std::string>& names,
                status_options how, const terminal& to) {
  const bool as_json = how.as_json;
  const auto nodes = chosen(config, names);
  if (!nodes) {
    to.err << sentence(nodes.error()) << '\n';
    return exit_usage;
  }
  std::vector<node_row> rows;
  for (answer& got : ask_all(config, *nodes)) {
    if (as_json && got.text.empty())
      got.text =
          json::serialize(json::object{{"node", got.row.name}, {"error", got.row.trouble}}) + '\n';
    if (as_json) to.out << got.text;
    rows.push_back(std::move(got.row));
  }
  if (!as_json) to.out << status_table(rows) << (names.empty() ? range_lines(*nodes, rows) : "");
  if (const std::string text = detail::zone_majority_warning(store::with_member_addresses(config));
      !text.empty())
    (as_json ? to.err : to.out) << "warning: " << text << '\n';
  if (std::all_of(rows.begin(), rows.end(),
                  [](const node_row& r) { return !r.trouble.empty() && !r.is_foreign; }))
    to.err << "No node answers. If none runs: `coppice up` starts them.\n";
  const bool all = std::all_of(rows.begin(), rows.end(), [&how](const node_row& r) {
    return r.ready && !(how.is_strict && (r.has_problems || !r.bypassed.empty()));
  });
  return all ? 0 : exit_failed;
}

}  // namespace coppice::command
