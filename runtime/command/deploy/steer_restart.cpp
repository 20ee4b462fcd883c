// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/deploy/node_watch.hpp>
#include <coppice/runtime/command/deploy/program_check_private.hpp>
#include <coppice/runtime/command/deploy/rollback_private.hpp>
#include <coppice/runtime/command/deploy/state_evacuation_private.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/stop_signals.hpp>
#include <coppice/runtime/command/store/store_check.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <ostream>
#include <set>
#include <thread>

/// `coppice restart`: the shell around `plan_restart` and `rolling`.
namespace coppice::command {

namespace {

constexpr int exit_interrupted = 130;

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
  result<void> prepare(const restart_request& request);
  int check_and_run(const restart_request& request);

 private:
  int run(const build_check& check, const restart_request& request);
  /// `advice` is printed unless the restarted nodes are rolled back.
  int give_up(const build_check& check, const std::string& why, const std::string& advice);
  /// Otherwise, the next crash of a node would deploy the build that was refused.
  void pin_builds() const {
    for (const node_row& row : before_) up_.pin_build(row.name, false);
  }
  void admit_held_node(const std::vector<node_row>& rows) const;
  result<void> check_groups_stay() const;
  bool file_is_unchanged() const;
  int perform(const rolling::step& step) const;
  int verify(const std::vector<std::string>& named) const;

  const cluster_config& config_;
  const std::string& path_;
  const terminal& to_;
  up_client up_;
  std::vector<node_row> before_;
  std::vector<std::string> restarted_;
  std::set<std::string> touched_;
  std::string current_;  ///< the node that was touched last
  std::vector<rolling_task> tasks_;
  std::vector<std::string> unmanaged_;  ///< added nodes that this command cannot start
};

result<void> restart_command::prepare(const restart_request& request) {
  const std::vector<std::string>& names = request.names;
  const bool accept_outage =
      request.accepts_outage || (request.only_checks && config_.nodes.size() == 1);
  if (const auto nodes = chosen(config_, names); !nodes) return nodes.error();
  const cluster_survey survey = up_.survey();
  before_ = survey.rows;
  auto same = check_protocols(before_);
  if (same) same = up_.check_protocol();
  if (!same && !request.only_checks) pin_builds();
  if (!same) return same;
  for (std::size_t i = 0; i < before_.size(); ++i)
    if (const auto call = reach(config_, config_.nodes[i], "/"); !call && !before_[i].is_skipped())
      return error{errc::failed, before_[i].name + ": " + sentence(call.error())};
  to_.out << skipped_nodes_text(survey, names) << std::flush;
  auto tasks = plan_restart(config_, survey, names, accept_outage);
  if (!tasks) return tasks.error();
  if (const auto checked = check_store(config_, path_, survey.rows); !checked)
    return error{errc::failed, sentence(checked.error())};
  tasks_ = std::move(*tasks);
  for (rolling_task& task : tasks_) {
    const bool added = task.action == node_action::start;
    if (!added && task.action != node_action::restart) continue;
    const auto node = node_named(config_, task.node);
    if (added ? up_.manages(*node) : survey.kept.contains(task.node)) {
      if (auto checked = up_.check_start(*node); !checked) return checked;
      // Read again, because --certificate has replaced the nodes' files in `config_`.
      if (const auto file = read_config(path_); file && node_named(*file, task.node))
        if (std::string why = credentials_problem(*file, task.node); !why.empty())
          return error{errc::failed, std::move(why)};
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
    const auto now = await_peer_groups(config_, *node, removed);
    if (!now) continue;  // a broken node can be removed
    if (const std::string paths = only_here(now->report, paths_hosted_by(now->report), removed);
        !paths.empty())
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
    return post(config_, *node, "/api/restart", "node", step.node, "is restarted", to_, true);
  }
  const bool added = step.what == rolling::step::kind::start;
  if (added ? !up_.start(step.node) : !up_.stop(step.node) && up_.process_of(step.node).kept)
    return failed(to_, step.node, "the request did not reach `coppice up`; is it still running?");
  to_.out << step.node << (added ? ": was added, starting" : ": was removed, stopping")
          << std::endl;
  return 0;
}

int restart_command::verify(const std::vector<std::string>& named) const {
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
  for (const std::string& name : named)
    if (!touched_.contains(name) && std::ranges::find(unmanaged_, name) == unmanaged_.end())
      code = failed(to_, name, "was named, but has been skipped");
  return code;
}

int restart_command::check_and_run(const restart_request& request) {
  build_check check{config_, up_, path_, before_, tasks_, {&to_.err, request.scans_store}};
  if (request.accepts_outage) check.accept_host_changes();
  if (!check.refusal().empty()) {
    if (!request.only_checks) pin_builds();
    to_.err << check.refusal() << "\nNo node was touched.\n";
    return exit_failed;
  }
  check.print(to_, request.only_checks);
  if (request.only_checks) return check.has_passed() ? 0 : exit_failed;
  const bool is_readable = !check.would_harm() || request.accepts_unreadable;
  if (!check.has_bad_settings() && is_readable && !check.endangers_groups())
    return run(check, request);
  pin_builds();
  to_.err << "No node was touched. "
          << (check.has_bad_settings() ? "Correct the cluster file.\n"
              : is_readable            ? "To restart anyway, confirm with --yes.\n"
              : !check.endangers_groups()
                  ? "To restart anyway, add --accept-unreadable.\n"
                  : "To restart anyway, add --accept-unreadable and --yes.\n");
  return exit_failed;
}

int restart_command::give_up(const build_check& check, const std::string& why,
                             const std::string& advice) {
  to_.err << why << std::endl;
  if (roll_back(up_, check, before_, restarted_, to_))
    to_.err << "No further node was touched. The files still hold the change: fix or undo it. "
               "`coppice queue` shows any dead letters that it has left.\n";
  else to_.err << advice << '\n';
  return exit_failed;
}

void restart_command::admit_held_node(const std::vector<node_row>& rows) const {
  for (const node_row& row : rows)
    if (const auto node = node_named(config_, row.name);
        node && row.name == current_ && row.held_back)
      post(config_, *node, "/api/accept", "node", row.name,
           "serves although it cannot read all data", to_);
}

int restart_command::run(const build_check& check, const restart_request& request) {
  node_watch watcher{config_, up_, request.watch, check.unreadable_groups()};
  using kind = rolling::step::kind;
  rolling steps{tasks_, {.deadline = up_.restart_deadline()}};
  // A second Ctrl-C ends this command as usual; the current node then restarts unobserved.
  const stop_signals signals{SIGINT};
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds{100})) {
    if (stop_signals::received() != 0) steps.stop_after_this();
    const std::vector<node_row> rows = up_.survey().rows;
    up_.refresh();
    const rolling::step next = steps.look(rows, std::chrono::steady_clock::now(), up_.processes());
    if (request.accepts_unreadable) admit_held_node(rows);
    if (const std::size_t end = next.text.rfind('\n');
        next.what == kind::failed && steps.is_restarting())
      return give_up(check, next.text.substr(0, end), next.text.substr(end + 1));
    if (!next.text.empty())
      (next.what == kind::failed ? to_.err : to_.out) << next.text << std::endl;
    if (next.what == kind::failed) return exit_failed;
    if (next.what == kind::done)
      return next.text.empty() ? verify(request.names) : exit_interrupted;
    if (next.is_back) {
      const std::string evidence = watcher.watch(
          *std::ranges::find(rows, next.node, &node_row::name), !request.accepts_unreadable);
      if (!evidence.empty())
        return give_up(check, evidence,
                       "No further node was touched. Deploy a corrected build or, if the failures "
                       "are expected, continue with `coppice restart --watch 0`.");
      steps.resume(std::chrono::steady_clock::now());
    }
    if (next.what == kind::wait) continue;
    const auto node = up_.running_entry(next.node);
    std::optional<state_evacuation> evacuation;
    if (node && next.what != kind::start && !request.accepts_unreadable) {
      const std::string stranded =
          evacuation.emplace(config_, *node, to_).run(check.in_memory_groups(next.node));
      if (!stranded.empty()) {
        evacuation.reset();
        return give_up(
            check, next.node + " is not stopped, because that would lose state: " + stranded,
            "No further node was touched. To discard that state, add --accept-unreadable.");
      }
      steps.resume(std::chrono::steady_clock::now());
    }
    if (const int code = perform(next)) return code;
    if (evacuation) evacuation->on_stopping();
    current_ = next.node;
    touched_.insert(next.node);
    if (next.what == kind::restart) restarted_.push_back(next.node);
  }
}

}  // namespace

int restart(const cluster_config& config, const std::string& config_path,
            const restart_request& request, const terminal& to) {
  if (!request.program.empty()) return check_program(config, config_path, request, to);
  restart_command command{config, config_path, to};
  if (const auto prepared = command.prepare(request); !prepared) {
    to.err << sentence(prepared.error()) << "\nNo node was touched.\n";
    return prepared.error().code() == errc::invalid ? exit_usage : exit_failed;
  }
  return command.check_and_run(request);
}

}  // namespace coppice::command
