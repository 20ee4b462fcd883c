// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/rolling.hpp>

#include <algorithm>
#include <utility>

namespace coppice::command {

namespace {

const node_row* find(const std::vector<node_row>& all, const std::string& name) {
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const node_row& r) { return r.name == name; });
  return found == all.end() ? nullptr : &*found;
}

bool has_same_members(const node_row& node, const std::vector<node_row>& all) {
  return node.opinions.size() == all.size() &&
         std::all_of(all.begin(), all.end(),
                     [&](const node_row& r) { return has_member(node, r.name); });
}

bool has_other_store(const node_row& before, const node_row& now) {
  return before.store_state == "available" && !before.store_identity.empty() &&
         !now.store_identity.empty() && now.store_identity != before.store_identity;
}

/// A new build ends the quarantine, which therefore must not excuse an outage of that build.
std::size_t dependency_outages(const node_row& node) {
  return node.degraded.size() - std::min(node.degraded.size(), node.quarantined_groups);
}

}  // namespace

bool has_member(const node_row& node, const std::string& name) {
  return std::any_of(node.opinions.begin(), node.opinions.end(),
                     [&](const auto& member) { return member.first == name; });
}

std::string what_is_missing(const std::vector<node_row>& all, const std::string& but) {
  for (const node_row& r : all) {
    if (!r.trouble.empty())
      return r.name + " does not answer: " + r.trouble +
             (is_seen_as(all, r.name, "up")
                  ? "; its peers report it as up: if its HTTP settings have changed, restart it on "
                    "its own machine; if it hangs, run `coppice kill " +
                        r.name + '`'
                  : "; if it was stopped, run `coppice start " + r.name + '`');
    if (!r.ready && r.name != but)
      return r.name + " is not ready" + (r.reasons.empty() ? "" : ": " + r.reasons.front());
  }
  for (const node_row& judge : all)
    for (std::size_t i = 0; i < judge.opinions.size(); ++i) {
      const auto& [name, opinion] = judge.opinions[i];
      const node_row* const of = find(all, name);
      if (!of || !has_member(*of, judge.name)) continue;
      if (opinion != "up") return judge.name + " reports " + name + " as " + opinion;
      if (judge.lives[i] != of->incarnation)
        return judge.name + " has not met " + name + " since its restart";
    }
  return {};
}

rolling::rolling(std::vector<rolling_task> tasks, rolling_options options)
    : tasks_(std::move(tasks)), options_(options) {
  for (const rolling_task& task : tasks_)
    if (task.action == node_action::start || task.action == node_action::leave_down)
      unstarted_.insert(task.node);
  std::erase_if(tasks_, [](const rolling_task& t) { return t.action == node_action::leave_down; });
}

rolling::step rolling::look(const std::vector<node_row>& all, time_point now,
                            const process_states& processes) {
  if (!std::exchange(begun_, true)) since_ = now;
  if (!in_progress_ && (at_ == tasks_.size() || stopping_)) {
    const std::string rest = how_to_continue(at_);
    return {step::kind::done, {}, rest.empty() ? rest : "interrupted: " + rest};
  }
  const auto found = processes.find(tasks_[at_].node);
  const process_state process = found == processes.end() ? process_state{} : found->second;
  if (!in_progress_) return begin_task(all, now, process);
  return tasks_[at_].action == node_action::stop ? await_stop(all, now, process)
                                                 : await_start(all, now, process);
}

rolling::step rolling::begin_task(const std::vector<node_row>& all, time_point now,
                                  const process_state& process) {
  const rolling_task& task = tasks_[at_];
  if (const node_row* const row = find(all, task.node);
      row && row->absent && task.action == node_action::restart)
    return {step::kind::wait, {}, tasks_[at_++].node + ": is not running, and needs no restart"};
  // The node itself need not be ready: that may be the reason for the restart.
  if (const std::string missing = what_is_missing(expected_of(all), task.node); !missing.empty()) {
    if (now - since_ >= options_.timeout) return fail(missing);
    if (std::exchange(told_, missing) == missing) return {};
    return {step::kind::wait, {}, "waiting: " + missing};
  }
  in_progress_ = true;
  since_ = held_since_ = now;
  process_before_ = process;
  if (at_ == 0)  // an outage that one restart has caused must not excuse the next
    for (const node_row& row : all)
      outages_before_ = std::max(outages_before_, dependency_outages(row));
  if (task.action == node_action::stop) return {step::kind::stop, task.node, {}};
  if (task.action == node_action::start) {
    row_before_ = {};
    unstarted_.erase(task.node);
    return {step::kind::start, task.node, {}};
  }
  if (const node_row* const row = find(all, task.node)) row_before_ = *row;
  return {step::kind::restart, task.node, {}};
}

rolling::step rolling::await_stop(const std::vector<node_row>& all, time_point now,
                                  const process_state& process) {
  const std::string& name = tasks_[at_].node;
  if (!process.kept && !is_seen_as(all, name, "up")) return finish_task("has stopped", now);
  if (now - since_ < options_.deadline) return {};
  return fail(name + " has not stopped within " + duration_text(options_.deadline));
}

rolling::step rolling::await_start(const std::vector<node_row>& all, time_point now,
                                   const process_state& process) {
  const std::string& name = tasks_[at_].node;
  const bool added = tasks_[at_].action == node_action::start;
  if (const std::string why = start_failure(process_before_, process); !why.empty())
    return fail(name + " failed to start: " + why);
  const node_row* const row = find(all, name);
  const bool is_new = row && row->trouble.empty() && row->incarnation != row_before_.incarnation;
  if (is_new && !has_same_members(*row, all))
    return fail(name +
                " has started with a different list of nodes: copy the cluster file to every "
                "machine, and restart it again");
  if (is_new && has_other_store(row_before_, *row))
    return fail(name + " has started with another store, " + row->store_location +
                ", and its data is still in " + row_before_.store_location);
  // Its peers need a moment to find out that they cannot read the data either.
  if (!is_new || !row->held_back) held_since_ = now;
  else if (now - held_since_ >= std::chrono::seconds{4})
    return fail(name + ": " + row->reasons.front());
  std::string missing = what_is_missing(expected_of(all));
  if (missing.empty() && !is_new) missing = "it is still the old process";
  // An outage that began earlier is not caused by the restart, and must not prevent it.
  if (missing.empty() && is_new && dependency_outages(*row) > outages_before_)
    missing = row->degraded.front();
  if (missing.empty()) return finish_task(added ? "has joined" : "is back", now);
  if (now - since_ < options_.deadline) return {};
  return fail(name + (added ? " has not joined within " : " has not come back within ") +
              duration_text(options_.deadline) + ": " + missing);
}

rolling::step rolling::finish_task(const std::string& outcome, time_point now) {
  const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(now - since_);
  in_progress_ = false;
  since_ = now;
  const rolling_task& task = tasks_[at_++];
  return {step::kind::wait, task.node, task.node + ": " + outcome + " after " + duration_text(took),
          task.action == node_action::restart};
}

rolling::step rolling::fail(const std::string& why) const {
  if (!in_progress_ || tasks_[at_].action == node_action::stop)
    return {step::kind::failed, {}, why + "\nWhen that is fixed, " + how_to_continue(at_)};
  const std::string rest = how_to_continue(at_ + 1);
  return {step::kind::failed,
          {},
          why + "\nNo further node was touched. Fix the cause or undo the change, and run " +
              "`coppice start " + tasks_[at_].node + "` if the node is down" +
              (rest.empty() ? "" : "; then " + rest)};
}

/// The command that performs the remaining tasks; empty if there are none.
std::string rolling::how_to_continue(std::size_t from) const {
  if (from == tasks_.size()) return {};
  std::string names;
  // Stops come first, and a removed node cannot be named.
  if (tasks_[from].action != node_action::stop)
    for (std::size_t i = from; i < tasks_.size(); ++i) names += ' ' + tasks_[i].node;
  return "continue with `coppice restart" + names + '`';
}

/// The rows that must be healthy for the current task.
std::vector<node_row> rolling::expected_of(std::vector<node_row> all) const {
  std::erase_if(
      all, [this](const node_row& r) { return r.is_skipped() || unstarted_.contains(r.name); });
  // Otherwise two nodes that both need a restart to become ready would block each other.
  const node_row* const current = in_progress_ ? &row_before_ : find(all, tasks_[at_].node);
  if (!current || current->ready) return all;
  for (node_row& row : all)
    for (std::size_t i = at_ + 1; i < tasks_.size(); ++i)
      if (tasks_[i].node == row.name) row.ready = true;
  return all;
}

}  // namespace coppice::command
