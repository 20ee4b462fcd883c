// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/detail/supervisor.hpp>

#include <chrono>
#include <vector>

namespace coppice::detail {

/// Makes a `decision` visible: in listings, reports, the tree's feed and the account of failures.
/// Supervisors and the owners of children share it. A temporary view of their state.
struct child_reporter {
  child_info info(child_index index, cell& child) const;
  std::vector<child_failure> failures() const;

  // These carry out the actions `report`, `retry_later` with a pause, `stuck` and `remove`.
  /// `child`: null if the report is about `parent` itself.
  void report(const action& a, const cell* child) const;
  void report_pause(const action& a, const cell& child) const;
  void report_stuck(cell& child) const;
  void report_removal(const cell& child) const;

  const decision& rules;
  const cell& parent;
  supervision_scope* scope;  ///< null: `parent` is in no tree
};

/// Gives a decision the report of the child at `index`. `child` is null for `go_on`.
void pass_report(decision& to, report_kind kind, child_index index, const cell* child,
                 std::uint32_t incarnation, exit_reason&& why, std::chrono::milliseconds now,
                 decision::actions& out);

/// Null unless `x` is an ordinary supervisor: not a dynamic one, and not a group.
const supervisor_place* place_of_supervisor(const cell& x) noexcept;
/// The ancestor without a parent, or `x` itself.
const cell& root_above(const cell& x) noexcept;
/// The scope of the tree with this root. Null: it is not the root of a tree.
supervision_scope* scope_of_root(const cell& root) noexcept;

}  // namespace coppice::detail
