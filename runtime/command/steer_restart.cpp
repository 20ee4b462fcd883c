// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/store_check.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <signal.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <ostream>
#include <thread>

/// `coppice restart`: the shell around `plan_restart` and `rolling`.
namespace coppice::command {

namespace {

constexpr int exit_interrupted = 130;
std::atomic<bool> interrupted{false};

/// A service manager has its own PATH and user, so only a path that does not exist is an error. It
/// may also have its own file system or command line, so --yes overrides this check.
result<void> check_unmanaged_program(const node_config& node) {
  std::error_code unknown;
  if (node.program.find('/') == std::string::npos || !is_here(node) ||
      std::filesystem::exists(node.program, unknown) || unknown)
    return {};
  return error{errc::failed, "the program of " + node.name + ", " + node.program +
                                 ", is not found; if the node is started in another way, confirm "
                                 "with --yes"};
}

/// The program's directory is compared only where the same path means the same file.
bool runs_with_other_file(const cluster_config& config, const node_config& node,
                          const node_row& row) {
  if (row.config_digest.empty()) return false;
  const std::filesystem::path wanted = node.program, actual = row.program;
  if (row.config_digest != launch_digest(config, node) || wanted.filename() != actual.filename())
    return true;
  std::error_code unknown;
  return actual.is_absolute() && is_here(node) && std::filesystem::exists(actual, unknown) &&
         !std::filesystem::equivalent(wanted, actual, unknown);
}

class restart_command {
 public:
  restart_command(const cluster_config& config, const std::string& config_path, const terminal& to)
      : config_(config), path_(config_path), to_(to), up_(config, config_path) {}

  /// Makes every check that is possible before a node is touched.
  result<void> prepare(const std::vector<std::string>& names, bool accept_outage);
  int run();

 private:
  result<void> check_groups_stay() const;
  bool file_is_unchanged() const;
  int perform(const rolling::step& step) const;
  int verify() const;

  const cluster_config& config_;
  const std::string& path_;
  const terminal& to_;
  up_client up_;
  std::vector<rolling_task> tasks_;
  std::vector<std::string> unmanaged_;  ///< added nodes that this command cannot start
};

result<void> restart_command::prepare(const std::vector<std::string>& names, bool accept_outage) {
  if (const auto nodes = chosen(config_, names); !nodes) return nodes.error();
  for (const node_config& node : config_.nodes)
    if (const auto call = reach(config_, node, "/"); !call)
      return error{errc::failed, node.name + ": " + sentence(call.error())};
  const cluster_survey survey = up_.survey();
  auto tasks = plan_restart(config_, survey, names, accept_outage);
  if (!tasks) return tasks.error();
  if (const auto checked = check_store(config_, path_, survey.rows, up_.running_store()); !checked)
    return error{errc::failed, sentence(checked.error())};
  tasks_ = std::move(*tasks);
  for (rolling_task& task : tasks_) {
    const bool added = task.action == node_action::start;
    if (!added && task.action != node_action::restart) continue;
    const auto node = node_named(config_, task.node);
    if (added ? up_.manages(*node) : survey.kept.contains(task.node)) {
      if (auto checked = up_.check_start(*node); !checked) return checked;
    } else if (added) {
      task.action = node_action::leave_down;
      unmanaged_.push_back(task.node);
    } else if (auto checked = check_unmanaged_program(*node); !checked && !accept_outage) {
      return checked;
    }
  }
  if (accept_outage) return {};
  if (auto checked = check_store_has_space(config_, survey.rows); !checked) return checked;
  return check_groups_stay();
}

result<void> restart_command::check_groups_stay() const {
  std::set<std::string> removed;
  for (const rolling_task& task : tasks_)
    if (task.action == node_action::stop) removed.insert(task.node);
  for (const std::string& name : removed) {
    const auto node = up_.running_entry(name);
    if (!node) continue;
    const auto groups = groups_of(config_, *node);
    if (!groups) continue;  // a broken node can be removed
    if (const std::string paths = only_here(*groups, removed); !paths.empty())
      return error{errc::failed, "without " + name + " no running node serves " + paths +
                                     ": add its replacement first, or confirm with --yes"};
  }
  return {};
}

bool restart_command::file_is_unchanged() const {
  auto now = read_config(path_);
  if (!now) return false;
  now->tls.certificate = config_.tls.certificate;  // --certificate and --key replace these
  now->tls.key = config_.tls.key;
  return *now == config_;
}

int restart_command::perform(const rolling::step& step) const {
  if (!file_is_unchanged())
    return failed(to_, path_, "the file was edited meanwhile: run `coppice restart` again");
  if (step.what == rolling::step::kind::restart) {
    const auto node = up_.running_entry(step.node);
    if (!node) return failed(to_, step.node, sentence(node.error()));
    return post(config_, *node, "/api/restart", "node", step.node, "is restarted", to_);
  }
  const bool added = step.what == rolling::step::kind::start;
  if (added ? !up_.start(step.node) : !up_.stop(step.node) && up_.process_of(step.node).kept)
    return failed(to_, step.node, "the request did not reach `coppice up`; is it still running?");
  to_.out << step.node << (added ? ": was added, starting" : ": was removed, stopping")
          << std::endl;
  return 0;
}

int restart_command::verify() const {
  int code = 0;
  const std::vector<node_row> rows = look_at_all(config_);
  for (const rolling_task& task : tasks_) {
    const auto node = node_named(config_, task.node);
    if (node && up_.process_of(task.node).running && !up_.is_current(*node))
      code = failed(to_, task.node, "does not run with the current cluster file: restart it again");
    for (const node_row& row : rows)
      if (node && row.name == task.node && runs_with_other_file(config_, *node, row))
        code = failed(
            to_, task.node,
            "has restarted with a cluster file that differs from " + path_ +
                ": update the file that its `coppice up` or service uses, and restart it again");
  }
  for (const std::string& name : unmanaged_)
    code = failed(to_, name,
                  "the other nodes accept it now, but " + start_elsewhere(name, up_.is_running()));
  return code;
}

int restart_command::run() {
  using kind = rolling::step::kind;
  rolling steps{tasks_};
  // A second Ctrl-C ends this command as usual; the current node then restarts unobserved.
  struct sigaction once {};
  once.sa_handler = [](int) { interrupted = true; };
  once.sa_flags = static_cast<int>(SA_RESETHAND);
  ::sigaction(SIGINT, &once, nullptr);
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds{100})) {
    if (interrupted.exchange(false)) steps.stop_after_this();
    const std::vector<node_row> rows = up_.survey().rows;
    up_.refresh();
    const rolling::step next = steps.look(rows, std::chrono::steady_clock::now(), up_.processes());
    if (!next.text.empty())
      (next.what == kind::failed ? to_.err : to_.out) << next.text << std::endl;
    if (next.what == kind::failed) return exit_failed;
    if (next.what == kind::done) return next.text.empty() ? verify() : exit_interrupted;
    if (next.what == kind::wait) continue;
    if (const int code = perform(next)) return code;
  }
}

}  // namespace

int restart(const cluster_config& config, const std::string& config_path,
            const std::vector<std::string>& names, bool alone_too, const terminal& to) {
  restart_command command{config, config_path, to};
  if (const auto prepared = command.prepare(names, alone_too); !prepared) {
    to.err << sentence(prepared.error()) << "\nNo node was touched.\n";
    return prepared.error().code() == errc::invalid ? exit_usage : exit_failed;
  }
  return command.run();
}

}  // namespace coppice::command
