// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/deployment_check_private.hpp>
#include <coppice/runtime/command/deploy/host_plan_private.hpp>
#include <coppice/runtime/command/deploy/inspection_private.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <map>
#include <set>
#include <string>
#include <vector>

namespace coppice::command {

/// Compares the programs that a restart would start with the store and the running nodes.
class build_check {
 public:
  /// The first two must outlive the check. `rows`: the nodes before any is touched.
  /// `program`: a local file that takes the place of the nodes' programs.
  build_check(const cluster_config& config, const up_client& up, const std::string& config_path,
              const std::vector<node_row>& rows, const std::vector<rolling_task>& tasks,
              const scan_options& scans, std::string program = {});

  /// `is_verbose`: also prints what is in order.
  void print(const terminal& to, bool is_verbose) const;
  /// Empty unless a program would open another store file, speaks another protocol, or would wait
  /// for a standby. No flag overrides this.
  const std::string& refusal() const noexcept { return refusal_; }
  /// Whether data that the running nodes can read would be unreadable.
  bool would_harm() const noexcept { return !found_.unreadable.empty(); }
  /// Whether a program would not start because of a value in `[app]`.
  bool has_bad_settings() const noexcept { return !settings_.errors.empty(); }
  /// Whether a group would be left without a host, or a singleton could run twice.
  bool endangers_groups() const noexcept { return !hosts_.refusals.empty(); }
  /// Turns the findings of `endangers_groups` into warnings.
  void accept_host_changes();
  /// Whether a program was checked, everything would be readable, no group is endangered, and
  /// nothing that should be checkable has failed.
  bool has_passed() const noexcept {
    return !plan_.next.empty() && !would_harm() && found_.unreadable_already.empty() &&
           !has_failed_ && !endangers_groups();
  }
  /// Whether the programs have described themselves, but the store could not be reached.
  bool lacks_only_store() const noexcept {
    return has_failed_ && !has_store_file_ && failed_programs_.empty() && !has_bad_settings() &&
           !plan_.next.empty();
  }
  /// The paths of the `in_memory` groups that the node runs now.
  std::set<std::string> in_memory_groups(const std::string& node) const;
  /// The groups in which unreadable records are no surprise.
  std::set<std::string> unreadable_groups() const;
  /// Reads the store again, and says what the previous builds of these nodes could not read now.
  std::set<std::string> rollback_obstacles(const std::vector<std::string>& nodes) const;

 private:
  up_context context_for(const node_config& node, const std::string& config_path) const;
  detail::catalog_report read_store(const std::string& config_path,
                                    const std::vector<node_row>& rows);
  result<detail::build_description> describe(const up_context& context, node_config node);
  void check_standbys();
  void note_unchecked(const char* what, const std::string& node, const error& why);
  void add_program(const up_context& context, const node_config& node, const node_row& row);
  /// Replaces the catalog's entries for dropped events by those in a snapshot, if it can be read.
  void look_for_dropped_events(const std::vector<node_row>& rows);
  host_plan plan_hosts(const std::vector<node_row>& rows,
                       const std::vector<rolling_task>& tasks) const;

  const cluster_config& config_;
  const up_client& up_;
  const scan_options scans_;
  const std::string program_;
  detail::planned_deployment plan_;
  std::map<std::string, detail::build_description> previous_;  ///< by node
  std::map<std::string, std::string> unchecked_;  ///< what could not be checked, by the reason
  std::map<std::string, error> failed_programs_;
  std::map<std::string, std::vector<detail::declared_group>> next_groups_;  ///< by node
  detail::deployment_findings found_;
  host_findings hosts_;
  detail::settings_report settings_;
  std::string refusal_;
  bool has_failed_ = false, has_store_file_ = false;
};

}  // namespace coppice::command
