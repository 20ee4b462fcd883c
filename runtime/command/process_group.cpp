// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/process_group_private.hpp>

#include <coppice/actors/detail/processors.hpp>
#include <coppice/runtime/node/process_list_private.hpp>

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

namespace coppice::command {

namespace {

/// Only a parent is notified of an exit, so the other members are polled.
constexpr std::chrono::milliseconds group_poll_interval{100}, steady_group_poll_interval{1'000};
/// How long helpers may delay the restart of a node that has exited by itself.
constexpr std::chrono::seconds helper_deadline{2};
/// How long the reader of a pipe may take for the last output of a node that has stopped.
constexpr std::chrono::seconds reader_deadline{5};

bool reads_from_pipe(pid_t id) {
  std::error_code failed;
  return std::filesystem::is_fifo("/proc/" + std::to_string(id) + "/fd/0", failed);
}

/// Whether it runs one of the runtime's threads. The main thread has the program's name, and
/// passes it on to unnamed threads.
bool has_runtime_thread(const std::filesystem::path& process) {
  const std::string program = detail::read_process(process).name;
  std::error_code failed;
  for (std::filesystem::directory_iterator each{process / "task", failed}, end;
       !failed && each != end; each.increment(failed))
    if (const std::string name = detail::read_process(each->path()).name;
        name.starts_with("coppice-") && name != program)
      return true;
  return false;
}

bool has_node_argument(pid_t id) {
  return detail::read_kernel_file("/proc/" + std::to_string(id) + "/cmdline").find("--node") !=
         std::string::npos;
}

/// Wrappers have the node's arguments too, and other Coppice programs have its threads. An isolated
/// replica has both.
bool is_node_process(pid_t id) {
  const std::filesystem::path process = "/proc/" + std::to_string(id);
  return has_runtime_thread(process) && detail::read_process(process).name != "coppice-replica" &&
         has_node_argument(id);
}

/// Searches the members and their descendants, breadth first.
std::optional<process_id> find_node_process(const process_parents& members,
                                            const std::vector<detail::listed_process>& all) {
  std::vector<pid_t> queue;
  for (const auto& [id, parent] : members)
    if (!members.contains(parent)) queue.push_back(id);
  for (std::size_t i = 0; i < queue.size() && i < all.size(); ++i) {
    if (is_node_process(queue[i])) return identify(queue[i]);
    for (const detail::listed_process& each : all)
      if (each.parent == queue[i]) queue.push_back(each.id);
  }
  return std::nullopt;
}

}  // namespace

process_group::process_group(pid_t leader, bool may_wrap, const launch_options& options,
                             time_point now)
    : options_(options),
      leader_(leader),
      node_(may_wrap ? std::nullopt : identify(leader)),
      started_at_(now),
      poll_at_(now + group_poll_interval) {
  own(leader);
}

/// Without the pipe, a wrapped node would outlive a killed `up` until the next one stops it.
void process_group::own(pid_t group) {
  if (group <= 1 || group == ::getpgrp() || !groups_.try_emplace(group).second) return;
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return;
  groups_[group] = {unique_fd{ends[0]}, unique_fd{ends[1]}};
  for (const int end : ends)
    if (::fcntl(end, F_SETOWN, -group) == 0 && ::fcntl(end, F_SETSIG, SIGKILL) == 0)
      ::fcntl(end, F_SETFL, O_ASYNC);
}

void process_group::own_nested_groups(const std::vector<detail::listed_process>& all) {
  for (std::size_t known = 0; known != groups_.size();) {
    known = groups_.size();
    for (const detail::listed_process& each : all)
      if (each.parent != last_node_ && groups_.contains(::getpgid(each.parent)) &&
          (::getsid(each.id) == ::getsid(each.parent) || has_node_argument(each.id)))
        own(::getpgid(each.id));
  }
}

process_parents process_group::scan(time_point now) {
  const std::vector<detail::listed_process> all = detail::list_processes("/proc");
  const auto members = [&] {
    process_parents found;
    for (const detail::listed_process& each : all)
      if (groups_.contains(::getpgid(each.id))) found.emplace(each.id, each.parent);
    return found;
  };
  if (!node_) node_ = find_node_process(members(), all);
  if (node_) {
    last_node_ = node_->number;
    node_seen_at_ = now;
    own(::getpgid(last_node_));
  }
  own_nested_groups(all);
  return members();
}

void process_group::terminate_next(time_point now) {
  const process_parents members = scan(now);
  std::set<pid_t> readers;
  if (node_seen_at_ && now - *node_seen_at_ < reader_deadline)
    for (const auto& [id, parent] : members)
      if (reads_from_pipe(id)) readers.insert(id);
  for (const pid_t id : order_.next(members, leader_, node_ ? node_->number : 0, readers))
    ::kill(id, SIGTERM);
}

void process_group::stop(time_point now) {
  is_stop_requested_ = true;
  poll_at_ = now + group_poll_interval;
  terminate_next(now);
}

void process_group::kill(time_point now) {
  if (!killed_at_) killed_at_ = now;
  scan(now);
  if (leader_ != 0) ::kill(leader_, SIGKILL);
  for (const auto& each : groups_) ::kill(-each.first, SIGKILL);
}

void process_group::on_reaped(pid_t child, process_end how, time_point now) {
  if (child != leader_ && child != last_node_) return;
  poll_at_ = now + group_poll_interval;
  if (node_) node_seen_at_ = now;
  if (node_ && child == node_->number) node_.reset();
  if (child == last_node_) {
    last_node_ = 0;
    node_end_ = how;
  }
  if (child != leader_) return;
  leader_ = 0;
  leader_end_ = how;
  leader_ended_at_ = now;
  if (how.signal == SIGKILL) kill(now);
}

std::string process_group::poll(time_point now) {
  // The number of an empty group may be reused.
  std::erase_if(groups_,
                [](const auto& each) { return ::kill(-each.first, 0) != 0 && errno == ESRCH; });
  if (outcome() || !next_poll() || now < poll_at_) return {};
  const bool is_ending = is_stop_requested_ || leader_ == 0;
  const bool is_steady = !is_ending && now - started_at_ > options_.steady_after;
  poll_at_ = now + (is_steady ? steady_group_poll_interval : group_poll_interval);
  if (node_) node_seen_at_ = now;
  if (node_ && identify(node_->number) != node_) node_.reset();
  else if (is_ending) terminate_next(now);
  else if (!node_) scan(now);
  return leader_ == 0 ? enforce_deadlines(now) : "";
}

std::string process_group::enforce_deadlines(time_point now) {
  if (killed_at_) {
    kill(now);  // the node may have been found in another group since
    if (node_ || now - *killed_at_ < options_.kill_deadline) return {};
    groups_.clear();
    return "other processes of its group are still running after SIGKILL; left behind";
  }
  if (is_stop_requested_ ||
      now - leader_ended_at_ < (node_ ? options_.stop_deadline : helper_deadline))
    return {};
  kill(now);
  return "has exited, but other processes of its group have not stopped; killing them";
}

std::optional<process_group::time_point> process_group::next_poll() const {
  if (node_ && node_->number == leader_) return std::nullopt;
  return poll_at_;
}

/// A wrapper that `stop` has ended says nothing about how the node has stopped.
std::optional<process_end> process_group::outcome() const {
  if (leader_ != 0 || !groups_.empty()) return std::nullopt;
  if (!is_stop_requested_) return leader_end_;
  return killed_at_ ? process_end{.signal = SIGKILL} : node_end_.value_or(leader_end_);
}

}  // namespace coppice::command
