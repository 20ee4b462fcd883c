// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/modes.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/admin/mode_text.hpp>
#include <coppice/runtime/command/status.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <ostream>
#include <set>
#include <vector>

#include <boost/json.hpp>
#include <CLI/CLI.hpp>

namespace coppice::command {

namespace {

/// What became of an override on one node.
struct override_delivery {
  enum class state : std::uint8_t { taken, not_reached, superseded };
  state how;
  std::string why{};  ///< for `taken`: why it is not saved; may be empty
  bool declared = false;
};

/// Empty if the request may use the name. An override can be listed and ended after its mode has
/// been removed from the program.
std::string unknown_mode_error(const std::vector<node_row>& rows, const mode_request& request) {
  std::set<std::string> declared;
  std::string silent;
  for (const node_row& row : rows) {
    if (!row.trouble.empty()) silent += (silent.empty() ? "" : ", ") + row.name;
    for (const http::mode_row& m : row.modes.modes) declared.insert(m.name);
    for (const http::override_row& o : row.modes.overrides)
      if (o.mode == request.name && (request.setting.empty() || request.setting == "auto"))
        return {};
  }
  if (declared.contains(request.name)) return {};
  std::string known;
  for (const std::string& name : declared) known += (known.empty() ? "" : ", ") + printable(name);
  return (silent.empty() ? "there is no mode " : "no node that answered has the mode ") +
         detail::shortened(request.name, 64) + "; " +
         (known.empty() ? "no node declares a mode" : "there are: " + known) +
         (silent.empty() ? "" : " (no answer from " + silent + ')');
}

/// One stamp for all nodes, above any that they know: some of them may be cut off from each other.
std::uint64_t next_override_stamp(const std::vector<node_row>& rows) {
  const std::int64_t now =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds{1};
  auto stamp = static_cast<std::uint64_t>(std::max<std::int64_t>(now, 1));
  for (const node_row& row : rows)
    for (const http::override_row& o : row.modes.overrides) stamp = std::max(stamp, o.stamp + 1);
  return stamp;
}

override_delivery deliver_override(const cluster_config& config, const node_config& node,
                                   const node_row& row, const std::string& body) {
  using enum override_delivery::state;
  if (!row.trouble.empty()) return {not_reached, row.trouble};
  const auto call = reach(config, node, "/api/mode");
  if (!call) return {not_reached, sentence(call.error())};
  const auto got = call->post(body);
  if (!got) return {not_reached, sentence(got.error())};
  if (got->status != 200) return {got->status == 409 ? superseded : not_reached, refusal_in(*got)};
  try {
    const boost::json::object reply = boost::json::parse(got->body).as_object();
    const boost::json::value* const warning = reply.if_contains("warning");
    return {taken, warning ? std::string{warning->as_string()} : "",
            reply.at("declared").as_bool()};
  } catch (const std::exception& e) {
    return {not_reached, std::string{"the response is not from a Coppice node: "} + e.what()};
  }
}

int report_deliveries(const std::vector<node_row>& rows, const std::vector<override_delivery>& all,
                      const mode_request& request, const terminal& to) {
  using enum override_delivery::state;
  const auto any = [&all](override_delivery::state how) {
    return std::any_of(all.begin(), all.end(), [how](const auto& d) { return d.how == how; });
  };
  const bool spreads = any(taken) && !any(superseded);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string& node = rows[i].name;
    const override_delivery& d = all[i];
    if (d.how == taken) {
      to.out << node << ": mode " << request.name << " is set to " << request.setting
             << (d.declared ? "\n" : " (not declared on this node)\n");
      if (!d.why.empty()) to.err << node << ": warning: " << printable(d.why) << '\n';
    } else {
      to.err << node << ": " << printable(d.why)
             << (spreads ? "; it will learn the override from its peers when it is connected\n"
                         : "\n");
    }
  }
  if (!any(taken)) to.err << "No node has confirmed the override.\n";
  return spreads ? 0 : exit_failed;
}

int override_mode(const cluster_config& config, const std::vector<node_row>& rows,
                  const mode_request& request, const terminal& to) {
  const std::string body = boost::json::serialize(
      boost::json::object{{"mode", request.name},
                          {"set", request.setting},
                          {"stamp", std::to_string(next_override_stamp(rows))}});
  std::vector<std::future<override_delivery>> posted;
  posted.reserve(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i)
    posted.push_back(std::async(std::launch::async, [&, i] {
      return deliver_override(config, config.nodes[i], rows[i], body);
    }));
  std::vector<override_delivery> deliveries;
  deliveries.reserve(posted.size());
  for (auto& one : posted) deliveries.push_back(one.get());
  return report_deliveries(rows, deliveries, request, to);
}

}  // namespace

void add_mode_arguments(CLI::App& command, mode_request& into) {
  command.add_option("name", into.name, "the mode's id; default: list all modes");
  command
      .add_option("setting", into.setting,
                  "on or off overrides the mode on all nodes, and auto ends the override")
      ->check(CLI::IsMember({"on", "off", "auto"}));
}

int run_mode_command(const cluster_config& config, const mode_request& request,
                     const terminal& to) {
  const std::vector<node_row> rows = look_at_all(config);
  const auto answers = [](const node_row& row) { return row.trouble.empty(); };
  if (std::none_of(rows.begin(), rows.end(), answers)) {
    for (const node_row& row : rows) to.err << row.name << ": " << printable(row.trouble) << '\n';
    to.err << "No node answers" << (request.setting.empty() ? "" : ", so nothing was changed")
           << ". If none runs: `coppice up` starts them.\n";
    return exit_failed;
  }
  if (!request.name.empty() || !request.setting.empty())
    if (const std::string why = unknown_mode_error(rows, request); !why.empty()) {
      to.err << why << '\n';
      return std::all_of(rows.begin(), rows.end(), answers) ? exit_usage : exit_failed;
    }
  if (!request.setting.empty()) return override_mode(config, rows, request, to);
  to.out << mode_table(rows, request.name);
  return std::all_of(rows.begin(), rows.end(), answers) ? 0 : exit_failed;
}

}  // namespace coppice::command
