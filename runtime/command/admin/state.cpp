// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/state.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/admin/message_text_private.hpp>
#include <coppice/runtime/command/deploy/inspection_private.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/http/key_text_private.hpp>

#include <map>
#include <ostream>

#include <boost/json.hpp>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

namespace coppice::command {

namespace {

/// Asks the nodes in turn, beginning with the one that answered last.
class state_reader {
 public:
  explicit state_reader(const cluster_config& config) : config_(config) {}

  result<std::string> post(const char* path, const boost::json::object& body) {
    std::map<std::string, std::string> nodes_by_reason;
    for (std::size_t tried = 0; tried < config_.nodes.size(); ++tried, ++next_) {
      const node_config& node = config_.nodes[next_ % config_.nodes.size()];
      auto call = reach(config_, node, path);
      if (call) call->deadline = std::chrono::seconds{20};
      auto got =
          call ? call->post(boost::json::serialize(body)) : result<http::response>{call.error()};
      has_response_ = has_response_ || (got && got->status <= 500);
      if (got && got->status == 200) return std::move(got->body);
      std::string& nodes = nodes_by_reason[got ? refusal_in(*got) : sentence(got.error())];
      nodes += (nodes.empty() ? "" : ", ") + node.name;
    }
    std::string why;
    for (const auto& [reason, nodes] : nodes_by_reason)
      why += (why.empty() ? "" : "\n") + nodes + ": " + reason;
    return error{errc::failed, why};
  }
  /// Whether a node has responded, and not just with a timeout or an outage.
  bool has_response() const noexcept { return has_response_; }

 private:
  const cluster_config& config_;
  std::size_t next_ = 0;
  bool has_response_ = false;
};

using http::key_argument;

int state_failure(const std::string& why, const terminal& to) {
  to.err << why << '\n';
  return exit_failed;
}

int flush_state(const terminal& to) {
  return to.out.flush() ? 0 : state_failure("the output could not be written", to);
}

/// Prints a state, or each row of a page as a line. Returns the cursor of the next page, if any.
std::string print_state(const std::string& answer, std::ostream& to) {
  constexpr std::string_view first_line = "{\"rows\":[\n";
  if (!answer.starts_with(first_line)) {
    to << answer;
    return {};
  }
  std::istringstream lines{answer.substr(first_line.size())};
  std::string line;
  while (std::getline(lines, line) && line.starts_with('{'))
    to << line.substr(0, line.rfind('}') + 1) << '\n';
  return boost::json::parse(std::string{first_line} + line).at("next").as_string().c_str();
}

/// Scripts parse the standard output as the state, so the tables go to the standard error.
int print_actor(state_reader& nodes, const boost::json::object& actor, bool as_json,
                const terminal& to) {
  const auto state = nodes.post("/api/state/get", actor);
  // A key without a state may have messages, such as the one that would create the state.
  const auto pending = nodes.has_response() ? nodes.post("/api/state/pending", actor) : state;
  if (!state) to.err << sentence(state.error()) << '\n';
  if (state && !as_json) to.out << *state << std::flush;
  if (pending) {
    const boost::json::value work = boost::json::parse(*pending);
    // The state is copied as text, because parsing would round its numbers.
    if (as_json)
      to.out << R"({"state":)" << (state ? state->substr(0, state->rfind('\n')) : "null") << ','
             << pending->substr(1);
    else to.err << pending_tables(work);
    to.err << gap_warnings(work);
  } else if (state) {
    to.err << "warning: the reminders and messages are not available:\n"
           << sentence(pending.error()) << '\n';
  }
  return !state || (as_json && !pending) ? exit_failed : flush_state(to);
}

bool is_seen_running(const std::vector<node_row>& rows, const std::string& node) {
  return is_seen_as(rows, node, "up") || is_seen_as(rows, node, "suspect");
}

/// The build of a node that is not listed cannot be compared.
result<void> check_lists_running_nodes(const cluster_config& config) {
  const cluster_survey survey = up_client{config, {}}.survey();
  for (const node_row& row : survey.rows) {
    if (row.is_foreign) return error{errc::failed, row.name + ": " + row.trouble};
    for (const auto& member : row.opinions)
      if (!node_named(config, member.first) && is_seen_running(survey.rows, member.first))
        return error{errc::failed, member.first +
                                       " is running, but has just joined or is not in the cluster "
                                       "file: use the file that the nodes were started with. If it "
                                       "is a client without `http`, stop it first"};
  }
  return {};
}

/// Fails if a running node does not describe its build.
result<std::vector<detail::build_description>> running_builds(const cluster_config& config) {
  std::vector<detail::build_description> all;
  for (const node_config& node : config.nodes) {
    auto report = catalog_of(config, node, false);
    if (!report) {
      if (!row_of(config, node) && !is_seen_running(look_at_all(config), node.name)) continue;
      report = catalog_of(config, node, false);  // it may have just started
    }
    if (!report) return error{errc::failed, node.name + ": " + sentence(report.error())};
    all.push_back(std::move(report->build));
  }
  return all;
}

/// The group, and then its journals and tables.
std::set<std::string> with_collections(const std::vector<detail::build_description>& builds,
                                       const std::string& group) {
  std::set<std::string> ids{group};
  for (const detail::build_description& build : builds)
    for (const detail::declared_type& type : build.types)
      if (type.written.id.starts_with(group + '/')) ids.insert(type.written.id);
  return ids;
}

/// A node with another build could not read the converted records, or would write old ones again.
/// Returns the fingerprint of the group's types.
result<std::uint64_t> common_types(const cluster_config& config, const std::string& group) {
  const auto builds = running_builds(config);
  if (!builds) return builds.error();
  std::set<std::uint64_t> all;
  for (const detail::build_description& build : *builds) all.insert(fingerprint_of(build, group));
  all.erase(0);
  if (all.size() == 1) return *all.begin();
  return error{errc::failed, all.empty() ? "no running node has a durable group, queue or topic " +
                                               detail::shortened(group)
                                         : "the nodes have different types for '" + group +
                                               "': finish `coppice restart` first"};
}

class migration {
 public:
  migration(const cluster_config& config, const std::string& group, const terminal& to)
      : config_(config), group_(group), to_(to), nodes_(config) {}

  /// Ends with a pass that finds nothing to convert, because a node of another build, or a store
  /// that loses commits, can undo a conversion.
  result<void> convert() {
    constexpr int max_passes = 3;
    for (int pass = 0; pass < max_passes; ++pass) {
      const std::uint64_t before = converted_;
      examined_ = 0;
      if (auto done = run("convert", false); !done) return done;
      if (converted_ == before || has_failures()) return {};
    }
    return error{errc::failed,
                 "records of another version keep appearing: stop the node that writes them"};
  }

  /// Repeats the request until the node has no next step. Throws if an answer is malformed.
  result<void> run(const char* action, bool is_broker_drained) {
    std::string after;
    do {
      if (auto same = check_same_types(); !same) return same;
      const auto answer =
          nodes_.post("/api/state/migrate", {{"group", group_},
                                             {"action", action},
                                             {"after", after},
                                             {"confirm", "true"},
                                             {"drained", is_broker_drained ? "true" : "false"}});
      if (!answer) return answer.error();
      const boost::json::value step = boost::json::parse(*answer);
      after = step.at("next").as_string().c_str();
      if (step.as_object().contains("examined")) count(step);
      if (const auto now = std::chrono::steady_clock::now(); now >= show_at_ && !after.empty()) {
        show_at_ = now + progress_interval;
        to_.out << (step.as_object().contains("examined") ? totals() : "updating the catalog")
                << " ..." << std::endl;
      }
    } while (!after.empty());
    if (auto listed = check_lists_running_nodes(config_); !listed) return listed;
    return check_same_types();
  }

  std::string totals() const {
    return group_ + ": " + std::to_string(examined_) + " examined, " + std::to_string(converted_) +
           " converted, " + std::to_string(failed_) + " failed";
  }
  bool has_failures() const noexcept { return failed_ > 0; }
  bool has_begun() const noexcept { return types_ != 0; }

 private:
  static constexpr std::chrono::seconds progress_interval{2};

  result<void> check_same_types() {
    const auto types = common_types(config_, group_);
    if (!types) return types.error();
    if (const std::uint64_t before = std::exchange(types_, *types); before != 0 && before != *types)
      return error{errc::failed, "another build has been deployed meanwhile"};
    return {};
  }

  void count(const boost::json::value& step) {
    examined_ += step.at("examined").to_number<std::uint64_t>();
    converted_ += step.at("converted").to_number<std::uint64_t>();
    for (const boost::json::value& x : step.at("failures").as_array()) {
      ++failed_;
      to_.err << x.at("key").as_string().c_str() << ": unchanged: "
              << detail::escaped(x.at("why").as_string().c_str(), detail::escape_style::line)
              << '\n';
    }
  }

  const cluster_config& config_;
  const std::string& group_;
  const terminal& to_;
  state_reader nodes_;
  std::uint64_t types_ = 0, examined_ = 0, converted_ = 0, failed_ = 0;
  std::chrono::steady_clock::time_point show_at_ =
      std::chrono::steady_clock::now() + progress_interval;
};

}  // namespace

int list_state(const cluster_config& config, const std::string& group, const key_search& search,
               const terminal& to) {
  state_reader nodes{config};
  boost::json::object body{
      {"group", group}, {"prefix", key_argument(search.prefix)}, {"limit", "5000"}};
  for (std::size_t i = 0; i < search.equal.size(); ++i)
    body["equal." + std::to_string(i + 1)] = key_argument(search.equal[i]);
  const char* const route = search.equal.empty() ? "/api/state/list" : "/api/state/find";
  std::string after;
  bool has_keys = false;
  do {
    body["after"] = after;
    const auto answer = nodes.post(route, body);
    if (!answer)
      return state_failure(
          sentence(answer.error()) + (after.empty() ? "" : "\nThe list is incomplete."), to);
    try {
      const boost::json::value page = boost::json::parse(*answer);
      for (const boost::json::value& key : page.at("keys").as_array())
        to.out << key.as_string().c_str() << '\n';
      has_keys = has_keys || !page.at("keys").as_array().empty();
      after = page.at("next").as_string().c_str();
    } catch (const std::exception& e) {
      return state_failure(std::string{"the node's answer is not a page of keys: "} + e.what(), to);
    }
  } while (!after.empty() && to.out);
  if (!has_keys && !search.prefix.empty() && group.find('/') != std::string::npos)
    to.err << "No key has this prefix. To search an index by value, use --equal.\n";
  return flush_state(to);
}

int get_state(const cluster_config& config, const std::string& group, const std::string& key,
              bool as_json, const terminal& to) try {
  state_reader nodes{config};
  if (group.find('/') == std::string::npos)
    return print_actor(nodes, {{"group", group}, {"key", key_argument(key)}}, as_json, to);
  std::string after;
  do {
    const auto answer = nodes.post(
        "/api/state/get", {{"group", group}, {"key", key_argument(key)}, {"after", after}});
    if (!answer)
      return state_failure(
          sentence(answer.error()) + (after.empty() ? "" : "\nThe rows are incomplete."), to);
    after = print_state(*answer, to.out);
  } while (!after.empty() && to.out);
  return flush_state(to);
} catch (const std::exception& e) {
  return state_failure(std::string{"the node's answer is malformed: "} + e.what(), to);
}

int migrate_state(const cluster_config& config, const std::string& group, bool is_broker_drained,
                  const terminal& to) try {
  const auto listed = check_lists_running_nodes(config);
  const auto builds = listed ? running_builds(config) : listed.error();
  if (!builds) return state_failure(sentence(builds.error()), to);
  bool has_failures = false;
  for (const std::string& id : with_collections(*builds, group)) {
    migration work{config, id, to};
    result<void> outcome = work.convert();
    if (outcome) outcome = work.run("refresh", is_broker_drained);
    if (work.has_begun()) to.out << work.totals() << std::endl;
    if (!outcome)
      return state_failure(
          sentence(outcome.error()) + (work.has_begun() ? "\nRepeat the command to continue." : ""),
          to);
    has_failures = has_failures || work.has_failures();
  }
  to.out << "Messages are not converted; `coppice restart --check` says what needs an old type.\n";
  if (!has_failures) return flush_state(to);
  return state_failure(
      "Deploy a build that can convert these records, or use `coppice state erase`.", to);
} catch (const std::exception& e) {
  return state_failure(std::string{"the node's answer is malformed: "} + e.what(), to);
}

int reindex_state(const cluster_config& config, const std::string& index, const terminal& to) {
  const std::string usage = "`coppice state reindex` needs an index, as GROUP/NAME";
  // For any other id that a node knows, this request would be a step of a migration.
  for (const node_config& node : config.nodes)
    if (const auto report = catalog_of(config, node, false);
        report && fingerprint_of(report->build, index) != 0)
      return state_failure("'" + index + "' is not an index; " + usage, to);
  const auto answer = state_reader{config}.post(
      "/api/state/migrate", {{"group", index}, {"action", "refresh"}, {"confirm", "true"}});
  if (!answer) return state_failure(sentence(answer.error()) + '\n' + usage, to);
  to.out << index << " is being compared with the records, and refuses queries meanwhile; "
         << "`coppice status` shows the progress\n";
  return flush_state(to);
}

int erase_state(const cluster_config& config, const std::string& group, const std::string& key,
                bool is_confirmed, const terminal& to) {
  if (!is_confirmed) {
    to.err
        << "this deletes the state, rows and reminders of the key, and cannot be undone: confirm "
           "with --yes\n";
    return exit_usage;
  }
  boost::json::object body{{"group", group}, {"key", key_argument(key)}, {"action", "erase"}};
  const auto answer = state_reader{config}.post("/api/state/erase", body);
  // For stale reads on the other nodes. A request that has timed out may have erased it too.
  body["action"] = "reload";
  for (const node_config& node : config.nodes)
    if (const auto call = reach(config, node, "/api/state/erase"); call && config.nodes.size() > 1)
      (void)call->post(boost::json::serialize(body));
  if (!answer) return state_failure(sentence(answer.error()), to);
  to.out << group << ": " << key_argument(key) << " is erased\n";
  return flush_state(to);
}

}  // namespace coppice::command
