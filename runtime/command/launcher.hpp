// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/stop_signals.hpp>
#include <coppice/runtime/config/config.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

/// Keeps the processes of a cluster running. Pure: it is told what happens and what time it is,
/// and answers with what to do; its owner forks, signals and waits.
///
/// A node that dies is started again: after a tenth of a second at first, then after twice the time
/// each, at last every ten seconds, without an end. A node that has run for ten seconds begins anew
/// with the tenth. A node that is stopped stays down, however it ends. So does one that ended as if
/// it had been asked to (exit code 0, SIGTERM), and one that finds its command line or its config
/// wrong (exit code 2): nothing would be better the next time.
namespace coppice::command {

/// How long `up` waits between SIGTERM and SIGKILL for nodes with this stop deadline. A node needs
/// a few seconds more to name stuck actors, and `stop_all` may use a quarter of the wait before it
/// signals the last node.
constexpr std::chrono::milliseconds time_until_kill(std::chrono::milliseconds deadline) noexcept {
  return deadline + std::max(std::chrono::milliseconds{10'000}, deadline * 2 / 5);
}

struct launch_options {
  std::chrono::milliseconds first_pause{100};
  std::chrono::milliseconds longest_pause{10'000};
  /// Up to this part of a pause is added by chance, so that nodes that died together do not keep
  /// step.
  double jitter = 0.25;
  std::chrono::milliseconds steady_after{10'000};
  /// From SIGTERM to SIGKILL.
  std::chrono::milliseconds stop_deadline = time_until_kill(cluster_identity{}.stop_deadline);
  /// `stop_deadline` rises if a node starts with a cluster file that needs more.
  bool follows_file = false;
  /// From SIGKILL until a process that does not even end then is left behind.
  std::chrono::milliseconds kill_deadline{5'000};
};

/// How a process ended.
struct process_end {
  int code = 0;  ///< exit code, unless there is a signal
  int signal = 0;  ///< that killed it; 0: it exited by itself
};
/// E.g. `exit code 130: Ctrl-C while it was stopping`, `killed by SIGKILL`.
std::string to_string(const process_end& how);

struct launch_action {
  enum class kind : std::uint8_t { start, signal, say };
  kind what = kind::say;
  std::size_t node = 0;  ///< its place in the list of names
  int signal = 0;
  std::string text{};  ///< `say`: about this node
  bool about_all = false;  ///< `say`: about the cluster
};

class launcher {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// `random` gives numbers from 0 to below 1.
  launcher(std::vector<std::string> names, launch_options options, std::function<double()> random);

  /// Before `begin`: the others need it, so that it is started when one of them does, and stopped
  /// behind them.
  void starts_on_demand(std::size_t node);
  bool awaits_demand(std::size_t node) const;
  void demanded(std::size_t node, time_point now);

  /// Starts all, in the order of the names.
  void begin(time_point now);
  /// A `start` has been carried out.
  void started(std::size_t node, time_point now);
  /// A `start` has failed. For good: there is no such program, so that trying again is no use.
  void could_not_start(std::size_t node, const std::string& why, bool for_good, time_point now);
  void ended(std::size_t node, process_end how, time_point now);
  /// The process has ended, and is to be started again after its backoff.
  void retry(std::size_t node, const std::string& why, time_point now);
  /// Stops one node, and kills it if it has not ended within the stop deadline.
  void stop(std::size_t node, time_point now);
  /// Applies to the stops that begin from now on.
  void stop_deadline(std::chrono::milliseconds time) noexcept { options_.stop_deadline = time; }
  /// Appends a node that is down; `start_again` starts it.
  void add(std::string name);
  /// Starts one that is down, waits for its next start, or ends just now.
  void start_again(std::size_t node, time_point now);
  /// Stops the node if it runs, and starts it again.
  void replace(std::size_t node, time_point now);
  /// Stops all nodes, the last one first, however often it is called. Each has a moment to end
  /// before the next one is told: a node that asks others stands behind them in the file.
  void stop_all(time_point now);
  /// Ctrl-C: the same; once all are stopping it kills them, unless it is a duplicate.
  void interrupt(time_point now);
  void time(time_point now);

  /// When to call `time`.
  std::optional<time_point> next() const;
  std::vector<launch_action> take_actions();
  /// It runs, or will again.
  bool keeps(std::size_t node) const;
  bool is_stopping(std::size_t node) const;
  /// Nothing runs and nothing will.
  bool finished() const;
  /// Once finished. 0: every node ended as asked. 1: one had to be killed, or ended badly while it
  /// stopped. 2: one would not run as it was told. 130: killed by an interrupt.
  int exit_code() const;

 private:
  enum class state : std::uint8_t {
    waiting,  ///< for its next start
    starting,  ///< until `started`
    running,
    down,  ///< permanently
    abandoned,  ///< does not end although it was killed
  };
  struct node {
    std::string name;
    launcher::state state = launcher::state::waiting;
    time_point since{};  ///< waiting: until then; running: from then
    int failures = 0;  ///< in a row
    bool stopping = false;
    bool told = false;  ///< to stop
    bool wanted = false;  ///< again, when it has ended
    bool on_demand = false;
    std::optional<time_point> kill_at{};  ///< if it has been stopped alone and still runs then
  };

  /// After a pause that doubles with each failure in a row.
  void again(std::size_t at, const std::string& why, time_point now);
  void start(std::size_t at);
  void signal(std::size_t at, int number);
  void say(std::size_t at, std::string text);
  void say_all(std::string text);
  bool alive(const node& n) const;
  /// Of those that are not started on demand one runs, or will again.
  bool any_is_kept() const;
  bool any_on_demand() const;
  /// If so, those that are started on demand end, too.
  void none_is_left(time_point now);
  std::string names_of_the_alive() const;
  void kill_all(time_point now);
  /// The last one that has not been told.
  void stop_next(time_point now);

  launch_options options_;
  const std::function<double()> random_;
  std::vector<node> nodes_;
  std::vector<launch_action> actions_;
  enum class phase : std::uint8_t { up, stopping, killing } phase_ = phase::up;
  time_point deadline_{};  ///< while stopping or killing
  std::optional<time_point>
      next_stop_{};  ///< when the next one is told, whatever the last one does
  first_signal interrupted_;
  bool hurried_ = false;  ///< an interrupt has killed
  bool badly_ = false;  ///< one had to be killed, or ended badly while it stopped
  bool refused_ = false;
  bool alone_ = false;  ///< only those are left that others need
};

}  // namespace coppice::command
