// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/store/store_check.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <chrono>
#include <ostream>
#include <thread>

/// `coppice start`.
namespace coppice::command {

namespace {

/// Empty if the node is ready.
std::string why_not_ready(const cluster_config& config, const node_config& node) {
  const auto row = row_of(config, node);
  if (!row) return sentence(row.error());
  if (row->name != node.name) return node.http + " is the node '" + row->name + "'";
  if (row->ready) return {};
  return row->reasons.empty() ? "it gives no reason" : row->reasons.front();
}

/// Waits for the outcome of a start request, and returns it as a phrase.
result<std::string> await_started(const cluster_config& config, const node_config& node,
                                  up_client& up, const process_state& before) {
  using namespace std::chrono_literals;
  constexpr auto accept_within = 10s;
  constexpr auto must_survive = 1s;  // all that can be checked of a node without HTTP
  const auto deadline = up.restart_deadline();
  const auto begin = std::chrono::steady_clock::now();
  auto running_since = begin;
  for (std::uint64_t starts = before.starts;; std::this_thread::sleep_for(50ms)) {
    const auto now = std::chrono::steady_clock::now();
    up.refresh();
    if (!up.is_running()) return error{errc::failed, "`coppice up` has exited; see its output"};
    const process_state process = up.process_of(node.name);
    if (process.start_requests == before.start_requests) {
      if (now - begin < accept_within) continue;
      return error{errc::failed, "`coppice up` has not started it; see its output"};
    }
    if (const std::string why = start_failure(before, process); !why.empty())
      return error{errc::failed, "failed to start: " + why};
    const bool runs = process.running && !process.stopping;
    if (std::exchange(starts, process.starts) != process.starts || !runs) running_since = now;
    const bool ran_before = process.starts == before.starts;
    const auto entry = up.running_entry(node.name);  // its API may have moved in the file
    const bool has_api = entry && !entry->http.empty();
    std::string missing = runs ? "" : "its process is not running";
    if (runs && has_api) missing = why_not_ready(config, *entry);
    if (missing.empty() && !ran_before && has_api) return std::string{"is ready"};
    if (missing.empty() && now - running_since >= must_survive)
      return std::string{ran_before ? "is already running" : "is running"};
    if (now - begin >= deadline)
      return error{errc::failed, "is not ready after " + duration_text(deadline) + ": " + missing};
  }
}

result<void> check_startable(const cluster_config& config, const std::string& config_path,
                             const node_config& node, const up_client& up) {
  if (auto checked = up.check_protocol(); !checked) return checked;
  const cluster_survey survey = up.survey();
  if (auto checked = check_can_join(config, survey, node.name); !checked) return checked;
  if (!up.manages(node)) return error{errc::failed, start_elsewhere(node.name, up.is_running())};
  for (const node_row& row : survey.rows)
    if (row.name == node.name && row.trouble.empty() && !survey.kept.contains(node.name))
      return error{errc::failed, "is already running, but not under this `coppice up`"};
  if (auto checked = check_store(config, config_path, survey.rows); !checked) return checked;
  return up.check_start(node);
}

}  // namespace

std::string start_elsewhere(const std::string& node, bool up_is_running) {
  return std::string{"this command cannot start it, because "} +
         (up_is_running ? "the local `coppice up` runs only other nodes (see its --node option and "
                          "the node's address)"
                        : "no `coppice up` runs this cluster here") +
         ". On its machine, use `systemctl start coppice@" + node + "`, `coppice run " + node +
         "` or `coppice up`";
}

int start(const cluster_config& config, const std::string& config_path, const std::string& name,
          const terminal& to) {
  const auto node = node_named(config, name);
  if (!node) {
    to.err << sentence(node.error()) << '\n';
    return exit_usage;
  }
  up_client up{config, config_path};
  if (const auto checked = check_startable(config, config_path, *node, up); !checked)
    return failed(to, name, sentence(checked.error()));
  up.refresh();
  const process_state before = up.process_of(name);
  if (!up.start(name)) return failed(to, name, start_elsewhere(name, false));
  to.out << name << ": is to run" << std::endl;
  const auto outcome = await_started(config, *node, up, before);
  if (!outcome) return failed(to, name, sentence(outcome.error()));
  if (!up.is_current(*node))
    return failed(to, name,
                  *outcome +
                      ", but with an earlier version of the cluster file: run `coppice restart " +
                      name + '`');
  to.out << name << ": " << *outcome << '\n';
  return 0;
}

}  // namespace coppice::command
