// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/tail.hpp>

#include <coppice/actors/detail/label_private.hpp>
#include <coppice/runtime/base/exit_codes_private.hpp>

#include <cstdint>
#include <ctime>
#include <iomanip>
#include <ostream>
#include <sstream>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

constexpr const char* tail_path_hint =
    "; `coppice tree` lists the running actors, and a keyed actor runs only while it is in use";

/// Numbered children on different nodes are unrelated, so an ambiguous path is an error.
result<node_config> only_node_with(const cluster_config& config, const std::string& path) {
  if (config.nodes.size() == 1) return config.nodes.front();
  std::vector<node_config> found;
  std::string addresses, failures;
  for (const node_config& node : config.nodes) {
    const auto call = reach(config, node, "/api/tree?path=" + http::encoded(path));
    const auto got = call ? call->get() : result<http::response>{call.error()};
    if (got && got->status == 200) {
      addresses += (found.empty() ? "" : ", ") + node.name + ':' + path;
      found.push_back(node);
    } else if (!got || got->status != 404) {
      failures += '\n' + node.name + ": " + (got ? refusal_in(*got) : sentence(got.error()));
    }
  }
  if (found.size() == 1) return found.front();
  if (found.empty())
    return error{errc::not_found,
                 "no node that has answered has " + path + tail_path_hint + failures};
  return error{errc::invalid, "several nodes have this path; choose one of " + addresses};
}

/// Empty for a record of a later release.
std::string tail_text(const boost::json::object& record, const std::string& node) {
  const auto text = [&record](const char* key) {
    const auto* const value = record.if_contains(key);
    return value && value->is_string() ? std::string{value->get_string()} : std::string{};
  };
  const auto number = [&record](const char* key) -> std::int64_t {
    const auto* const value = record.if_contains(key);
    return value && value->is_int64() ? value->get_int64() : 0;
  };
  if (record.contains("following"))
    return "following " + node + ':' + text("following") + " (" + text("class") + ')' +
           detail::label_field(text("label"));
  if (record.contains("lost")) return "... " + std::to_string(number("lost")) + " skipped";
  if (record.contains("ended")) return "the actor has ended";

  const std::time_t seconds = number("at_ms") / 1'000;
  std::tm local{};
  ::localtime_r(&seconds, &local);
  std::ostringstream line;
  line << std::put_time(&local, "%T.") << std::setfill('0') << std::setw(3)
       << number("at_ms") % 1'000 << " #" << number("incarnation") << ' ';
  if (record.contains("event"))
    line << text("event") << ' ' << text("outcome") << ' ' << std::fixed << std::setprecision(3)
         << static_cast<double>(number("duration_us")) / 1'000 << " ms";
  else if (record.contains("exited")) line << "exited: " << text("exited");
  else if (record.contains("started"))
    line << (number("incarnation") > 1 ? "restarted" : "started");
  else return {};
  return line.str();
}

result<void> print_tail(const node_call& call, const std::string& node, bool as_json,
                        std::ostream& out) {
  bool has_ended = false;
  const auto end = call.follow([&](std::string_view line) {
    boost::system::error_code ignored;
    const boost::json::value record = boost::json::parse(line, ignored);
    if (!record.is_object()) return true;
    has_ended = record.get_object().contains("ended");
    const std::string text = as_json ? std::string{line} : tail_text(record.get_object(), node);
    if (!text.empty()) out << text << '\n' << std::flush;
    return out.good() && !has_ended;
  });
  if (!end) return end.error();
  if (end->status != 200)
    return error{errc::failed, refusal_in(*end) + (end->status == 404 ? tail_path_hint : "")};
  if (!out.good()) return error{errc::failed, "the output cannot be written"};
  if (!has_ended) return error{errc::stopped, "the node has stopped"};
  return {};
}

}  // namespace

int tail_actor(const cluster_config& config, const tail_request& request, const terminal& to) {
  const auto actor = target_of(request.what);
  if (!actor || actor->path.empty()) {
    to.err << "'" << request.what << "' is not an actor: write /shop/stock or alpha:/shop/stock\n";
    return exit_usage;
  }
  const auto node =
      actor->node.empty() ? only_node_with(config, actor->path) : node_named(config, actor->node);
  if (!node) {
    to.err << sentence(node.error()) << '\n';
    return actor->node.empty() && node.error().code() == errc::not_found ? exit_failed : exit_usage;
  }
  const auto call = reach(config, *node, "/api/tail?path=" + http::encoded(actor->path));
  const auto printed =
      call ? print_tail(*call, node->name, request.json, to.out) : result<void>{call.error()};
  if (printed) return 0;
  to.err << node->name << ": " << sentence(printed.error()) << '\n';
  return exit_failed;
}

}  // namespace coppice::command
