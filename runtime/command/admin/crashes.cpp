// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/crashes.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/admin/mode_text.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/status.hpp>

#include <algorithm>
#include <functional>
#include <future>
#include <map>
#include <ostream>
#include <vector>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

std::string field_of(const boost::json::value& row, const char* name) {
  const boost::json::string& text = row.at(name).as_string();
  return text.empty() ? "-" : printable(text);
}

/// A GET if there is no body.
result<std::string> call_crash_api(const cluster_config& config, const node_config& node,
                                   const std::string& body) {
  const auto call = reach(config, node, body.empty() ? "/api/crashes" : "/api/quarantine");
  if (!call) return call.error();
  const auto got = body.empty() ? call->get() : call->post(body);
  if (!got) return got.error();
  if (got->status == 200) return got->body;
  return error{errc::failed, refusal_in(*got)};
}

/// Passes each node's reply to `take`, which may throw, and reports the other nodes. One reply is
/// enough, because the nodes share their reports. Returns false if there is none.
bool call_all_nodes(const cluster_config& config, const std::string& body, const terminal& to,
                    const std::function<void(const boost::json::value&)>& take) {
  std::vector<std::future<result<std::string>>> calls;
  calls.reserve(config.nodes.size());
  for (const node_config& node : config.nodes)
    calls.push_back(
        std::async(std::launch::async, [&] { return call_crash_api(config, node, body); }));
  bool any = false;
  for (std::size_t i = 0; i < calls.size(); ++i) try {
      const result<std::string> got = calls[i].get();
      if (got) take(boost::json::parse(*got));
      else to.err << config.nodes[i].name << ": " << printable(sentence(got.error())) << '\n';
      any = any || got;
    } catch (const std::exception& e) {
      to.err << config.nodes[i].name << ": the response is not from a Coppice node: " << e.what()
             << '\n';
    }
  return any;
}

/// Rows of several nodes, each once.
struct listed_row {
  boost::json::value json;
  std::vector<std::string> text;
};

template <class Rows>
void print_as_json(const char* name, const Rows& rows, const terminal& to) {
  boost::json::array all;
  for (const auto& [key, row] : rows) all.push_back(row.json);
  to.out << boost::json::object{{name, std::move(all)}} << '\n';
}

std::string end_of_entry(const boost::json::value& trial_in_ms) {
  if (trial_in_ms.is_null()) return "release or new build";
  const std::chrono::milliseconds left{trial_in_ms.to_number<std::int64_t>()};
  return left.count() == 0 ? "not refused, on trial" : "trial in " + duration_text(left);
}

}  // namespace

int show_crashes(const cluster_config& config, bool as_json, const terminal& to) {
  const std::int64_t now =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
  std::map<std::pair<std::int64_t, std::string>, listed_row> rows;
  const auto take = [&](const boost::json::value& reply) {
    for (const boost::json::value& r : reply.at("crashes").as_array()) {
      const std::pair key{r.at("at_ms").to_number<std::int64_t>(), field_of(r, "id")};
      const std::chrono::milliseconds age{now - std::clamp<std::int64_t>(key.first, 0, now)};
      listed_row row{r,
                     {"crash report " + key.second + ", " + duration_text(age) +
                      " ago: " + field_of(r, "text")}};
      for (const boost::json::value& frame : r.at("stack").as_array())
        row.text.push_back("    " + printable(frame.as_string()));
      if (r.at("resolved").as_bool() || !rows.contains(key)) rows[key] = std::move(row);
    }
  };
  if (!call_all_nodes(config, {}, to, take)) return exit_failed;
  if (as_json) return print_as_json("crashes", rows, to), 0;
  if (rows.empty()) to.out << "There are no crash reports.\n";
  for (const auto& [key, row] : rows)
    for (const std::string& line : row.text) to.out << line << '\n';
  return 0;
}

int show_quarantine(const cluster_config& config, bool as_json, const terminal& to) {
  std::map<std::string, listed_row> rows;
  const auto take = [&rows](const boost::json::value& reply) {
    for (const boost::json::value& e : reply.at("quarantine").as_array()) {
      listed_row row{e, {}};
      for (const char* const name : {"report", "scope", "group", "key", "event"})
        row.text.push_back(field_of(e, name));
      row.text.push_back(std::to_string(e.at("crashes").to_number<std::uint64_t>()));
      row.text.push_back(end_of_entry(e.at("trial_in_ms")));
      rows.emplace(row.text[2] + ' ' + row.text[1] + row.text[0], row);
    }
  };
  if (!call_all_nodes(config, {}, to, take)) return exit_failed;
  if (as_json) return print_as_json("quarantine", rows, to), 0;
  std::vector<std::vector<std::string>> cells{
      {"REPORT", "SCOPE", "GROUP", "KEY", "EVENT", "CRASHES", "UNTIL"}};
  for (const auto& [key, row] : rows) cells.push_back(row.text);
  if (rows.empty()) cells = {{"Nothing is quarantined."}};
  for (const std::string& line : in_columns(cells)) to.out << line << '\n';
  return 0;
}

int release_quarantine(const cluster_config& config, const std::string& report, bool all,
                       const terminal& to) {
  if (report.empty() != all) {
    to.err << "name one report, as `coppice quarantine` lists it, or pass --all\n";
    return exit_usage;
  }
  const std::string body = boost::json::serialize(
      boost::json::object{{"action", "release"}, {"report", all ? "all" : report}});
  std::uint64_t released = 0;
  const auto take = [&released](const boost::json::value& reply) {
    released = std::max(released, reply.at("released").to_number<std::uint64_t>());
  };
  if (!call_all_nodes(config, body, to, take)) return exit_failed;
  to.out << "Entries released: " << released
         << ". Retry their dead letters with `coppice queue retry`.\n";
  return 0;
}

}  // namespace coppice::command
