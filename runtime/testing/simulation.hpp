// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/permissions.hpp>
#include <coppice/runtime/config/limits.hpp>
#include <coppice/runtime/config/liveness_options.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

/// A whole cluster in one process, on one thread, in virtual time: each node is an actor system
/// under the deterministic executor with all that makes it a node of a cluster, except that the
/// links between them are simulated. Whatever happens follows from the seed; the same seed and the
/// same calls give the same run, to the byte.
///
///     coppice::testing::simulation run{{
///         .seed = 7,
///         .nodes = {"alpha", "beta"},
///         .on_start = [](coppice::testing::simulated_node& n) { n.system().spawn<...>(...); }}};
///     run.start();
///     run.advance_until([&] { return run.all_up(); }, 10s);
///     run.cut(0, 1);                                  // alpha is not heard by beta any more
///     run.advance(30s);
namespace coppice::testing {

class simulation;

/// How the network and the machines behave, besides what is done to them by calls.
struct simulated_network {
  using span = std::chrono::microseconds;
  /// How long bytes are under way: the least, and what chance adds to it, at most.
  span delay{200}, jitter{300};
  /// Bytes per millisecond, of each direction of each link.
  std::size_t bandwidth = 1'000'000;
  /// What a link takes before its reader has read any of it: the two kernels' buffers.
  std::size_t room = std::size_t{256} * 1024;
  /// Bytes arrive cut at arbitrary places.
  bool in_pieces = true;
  /// One write in so many takes fewer bytes than there is room for; 0: none does.
  std::uint32_t short_writes = 20;
  /// How late a process that runs gets to its timers and to what has arrived, at most.
  span tardiness{1'000};
  /// Whether two nodes that cannot reach each other connect through a third. Without that, one cut
  /// link makes the nodes disagree about who is reachable.
  bool has_relays = true;
};

/// What becomes of the connections that a node tries to make to another.
enum class dial_fate : std::uint8_t {
  works,  ///< it depends: on whether the other is there, and hears
  refused,  ///< as if nobody listened
  hangs,  ///< until the deadline
  fails,  ///< at once, for a reason that says nothing about the other node
};

/// How a process ends that does not stop of itself.
enum class crash : std::uint8_t {
  killed,  ///< its machine goes on, closes its connections and refuses new ones
  powered_off  ///< its machine is gone with it: nobody is told anything
};

struct simulation_options {
  std::uint64_t seed = 0;
  std::vector<std::string> nodes{"alpha", "beta"};
  wire::limits limits{};
  std::vector<std::string> bulk{};  ///< as `cluster.bulk` of a cluster file
  liveness_options liveness{};
  simulated_network network{};
  /// A node's process has started, and has not dialled anyone: spawn its actors here.
  std::function<void(class simulated_node&)> on_start{};
  /// It is about to be thrown away, in good order or not: let go of what belongs to its system.
  std::function<void(class simulated_node&)> on_end{};
  /// What a node writes into its log, and what its actors log, from `info` on, as one line each.
  std::function<void(class simulated_node&, const std::string&)> on_log{};
  /// The story: one line for each thing that happens, with its time and its node.
  std::function<void(const std::string&)> tell{};
  /// By node, as in a cluster file.
  std::map<std::string, std::vector<std::string>> roles{};
  /// As the `[[allow]]` rules of a cluster file.
  std::vector<permission> allow{};
  /// An actor has called `ready` with this value.
  std::function<void(class simulated_node&, bool is_ready)> on_readiness{};
  /// Whether the node tells its peers that it is ready. Null: it always does.
  std::function<bool(class simulated_node&)> is_ready{};
  /// The nodes beyond a range's `min` in a cluster file. `start()` leaves them out.
  std::set<std::string> optional{};
  /// Further machines that each run a second process of one of `nodes`, as in an overlapping
  /// deployment. They are numbered after the nodes, and `start()` leaves them out. Such a process
  /// dials its peers, but their dials reach the node's own machine.
  std::vector<std::string> duplicates{};
  /// By node, as `zone` in a cluster file.
  std::map<std::string, std::string> zones{};
};

/// One node. Its process comes and goes; what is asked of that needs it to be `running`,
/// and throws `bad_result` otherwise. So does any call with the number of a node that does not
/// exist.
class simulated_node {
 public:
  using span = std::chrono::microseconds;

  simulated_node(const simulated_node&) = delete;
  simulated_node& operator=(const simulated_node&) = delete;
  ~simulated_node();

  std::size_t index() const noexcept;
  const std::string& name() const noexcept;
  /// There is a process, stalled or not.
  bool running() const noexcept;
  bool stalled() const noexcept;
  /// Which process it is, counted from 1; 0: there has been none.
  std::uint64_t life() const noexcept;

  executor& run();
  coppice::system& system();
  coppice::cluster& cluster();
  /// The supervisors' part of the node's paths.
  void plant(const supervisor_ref& top);
  /// Overrides a degraded mode like `coppice mode`; `std::nullopt` is `auto`. The override spreads
  /// to the other nodes, and survives restarts. Call it in `simulation::run_on`.
  result<void> set_mode(const std::string& mode, std::optional<bool> on);
  /// Like `coppice quarantine release --all`. Call it in `simulation::run_on`.
  void release_quarantine();

  /// What it thinks of another node, and whether it has a session with it.
  opinion opinion_of(std::size_t other) const;
  bool in_session_with(std::size_t other) const;
  /// How many sessions with another node all its processes have been told the end of.
  std::uint64_t sessions_ended_with(std::size_t other) const;
  /// For how much of the last `time` this process has run. Of each stall so much of its end as may
  /// go `unnoticed` counts as if it had.
  span ran_within(span time, span unnoticed) const;
  /// For how long this process has been stalled, altogether.
  span stalled_for() const noexcept;
  /// `simulation::now`, which also passes while the process is stalled.
  span now() const noexcept;

 private:
  friend class simulation;
  struct implementation;
  explicit simulated_node(std::unique_ptr<implementation> impl);
  std::unique_ptr<implementation> impl_;
};

class simulation {
 public:
  using span = std::chrono::microseconds;

  /// Nothing runs yet.
  explicit simulation(simulation_options options);
  ~simulation();
  simulation(const simulation&) = delete;
  simulation& operator=(const simulation&) = delete;

  /// The number of nodes, without `simulation_options::duplicates`.
  std::size_t size() const noexcept;
  simulated_node& operator[](std::size_t node);

  // ---- time and chance --------------------------------------------------------------------
  /// Since the beginning.
  span now() const noexcept;
  /// Everything that happens within that time happens.
  void advance(span time);
  /// The same, until the condition holds. False: it did not within `limit`.
  bool advance_until(const std::function<bool()>& holds, span limit);
  /// Does something later, between two events of the simulation.
  void after(span time, std::function<void()> what);
  /// A number below that one, from the simulation's one source.
  std::uint64_t any(std::uint64_t below);
  /// Of all that has happened so far: equal in equal runs, and practically only in those.
  std::uint64_t digest() const noexcept;
  /// Adds a line to the story.
  void note(std::string_view what);

  // ---- processes --------------------------------------------------------------------------
  /// Starts the nodes that do not run, except optional ones.
  void start();
  void start(std::size_t node);
  /// Calls `action` with the node's clock up to date, then schedules the actors that it has woken.
  /// Returns false, without calling it, if the node is down or stalled.
  bool run_on(std::size_t node, const std::function<void(simulated_node&)>& action);
  /// Like `coppice drain`: the node keeps running, and its groups hand their work to other nodes.
  /// It returns at once, so advance the simulation. It does nothing if the node is down or stalled.
  void drain(std::size_t node);
  /// Like `coppice undrain`: ends a drain, so that the node's groups get work again.
  void undrain(std::size_t node);
  /// Begins a graceful shutdown, with the steps and deadlines of SIGTERM on a real node: finishes
  /// running jobs, drains the groups, stops the tree given to `plant`, then leaves the cluster. A
  /// tree that does not stop in time is killed. From the drain on, the node is not ready.
  void shut_down(std::size_t node, std::chrono::milliseconds deadline = std::chrono::seconds{25});
  /// Leaves the cluster and ends within the deadline, without draining or stopping actors first.
  void stop(std::size_t node, std::chrono::milliseconds deadline);
  void end(std::size_t node, crash how);
  /// For a handler or `started()` of that node: its process leaves a crash report, and is killed
  /// 2 ms later. The handler must be a coroutine that then waits. `place`: the code address.
  void segfault(std::size_t node, std::uint64_t place = 1);
  /// Nothing of it runs and no time passes for it, but its machine takes connections and, as long
  /// as there is room, bytes. `go_on` ends that before its time.
  void stall(std::size_t node, span time);
  void go_on(std::size_t node);

  // ---- links ------------------------------------------------------------------------------
  /// Bytes from one node to the other do not arrive any more, and nobody is told.
  void cut(std::size_t from, std::size_t to);
  bool is_cut(std::size_t from, std::size_t to) const;
  /// They go on where they had stopped.
  void mend(std::size_t from, std::size_t to);
  void mend();
  /// All links between the two are reset: what was under way is lost, both ends are told.
  void reset(std::size_t a, std::size_t b);
  /// The kernel of `at` gives up the links with `other`; that one is told if it can be.
  void give_up(std::size_t at, std::size_t other);
  void dials(std::size_t from, std::size_t to, dial_fate fate);
  /// Links between the two whose ends are both in use.
  std::size_t links(std::size_t a, std::size_t b) const;

  /// All nodes run and hold all others to be up, in their present lives, and have sessions.
  /// Duplicates, and optional nodes that do not run, are left out.
  bool all_up();

 private:
  struct implementation;
  std::unique_ptr<implementation> impl_;
};

}  // namespace coppice::testing
