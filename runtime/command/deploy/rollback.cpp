// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/rollback_private.hpp>

#include <coppice/runtime/command/steer_private.hpp>

#include <algorithm>
#include <ostream>
#include <thread>

namespace coppice::command {

namespace {

/// Returns why the node is not back; empty if it is.
std::string revert_node(up_client& up, const node_row& before) {
  const process_state replaced = up.process_of(before.name);
  if (!up.pin_build(before.name, true)) return "the request did not reach `coppice up`";
  const auto until = std::chrono::steady_clock::now() + up.restart_deadline();
  std::string missing = "it has not been started";
  while (std::chrono::steady_clock::now() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds{100});
    up.refresh();
    const process_state now = up.process_of(before.name);
    if (now.can_revert || now.stopping) continue;
    if (std::string why = start_failure(replaced, now); !why.empty()) return why;
    std::vector<node_row> rows = up.survey().rows;
    const node_row row = *std::ranges::find(rows, before.name, &node_row::name);
    if (row.trouble.empty() && row.build != before.build)
      return "it still runs another build, because a script or a shared library has changed";
    // The others only have to have met it.
    std::erase_if(rows, [&row](const node_row& r) { return !r.ready && r.name != row.name; });
    missing = what_is_missing(rows, before.ready ? "" : before.name);
    if (missing.empty()) break;
  }
  return missing;
}

bool report_obstacles(const std::set<std::string>& all, const char* verdict, const terminal& to) {
  for (const std::string& text : all)
    to.err << verdict << ": the previous build cannot read " << text << '\n';
  return !all.empty();
}

}  // namespace

bool roll_back(up_client& up, const build_check& check, const std::vector<node_row>& before,
               const std::vector<std::string>& restarted, const terminal& to) {
  up.refresh();
  const auto can_revert = [&up](const std::string& name) { return up.process_of(name).can_revert; };
  if (std::ranges::none_of(restarted, can_revert)) return false;
  if (report_obstacles(check.rollback_obstacles(restarted), "not rolled back", to)) return false;
  // After a crash, the other nodes would start with the new binary too.
  for (const node_row& row : before)
    if (std::ranges::count(restarted, row.name) == 0) up.pin_build(row.name, false);
  bool is_whole = true;
  for (auto name = restarted.rbegin(); name != restarted.rend(); ++name) {
    if (!can_revert(*name)) {
      failed(to, *name, "is not rolled back: no `coppice up` here has its previous build");
      is_whole = false;
    } else if (const std::string why =
                   revert_node(up, *std::ranges::find(before, *name, &node_row::name));
               why.empty()) {
      to.out << *name << ": is rolled back to its previous build" << std::endl;
    } else {
      failed(to, *name, "the rollback has failed: " + why);
      return false;
    }
  }
  report_obstacles(check.rollback_obstacles(restarted), "warning", to);  // written meanwhile
  return is_whole;
}

}  // namespace coppice::command
