// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/options.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

/// Three simulated nodes with one slow receiver, and the history of the requests to it. The nodes 1
/// and 2 have the role `back`, and node 0 has `front`.
namespace overload_simulation {

using std::chrono::milliseconds;
using span = coppice::testing::simulation::span;

enum class receiver_kind : std::uint8_t { pool, keyed, durable, singleton, durable_singleton };
/// Optional requests are also idempotent.
enum class request_kind : std::uint8_t { normal, idempotent, critical, optional };

/// The tree of each node. A request passes the queue, then the guard, and reaches the receiver. A
/// mode depends on the first of these.
struct service_spec {
  receiver_kind receiver = receiver_kind::pool;
  coppice::group_options group{.id = "workers"};
  milliseconds work{20};  ///< the duration of a handler
  std::optional<coppice::guard_options> guard{};
  std::optional<coppice::queue_options> queue{};
  /// A queue takes one type, whatever the kind of a request: this one, `normal` or `optional`.
  request_kind queued = request_kind::normal;

  bool is_durable() const {
    return receiver == receiver_kind::durable || receiver == receiver_kind::durable_singleton;
  }
};

struct request_record {
  std::size_t node;
  std::uint64_t life;  ///< of the caller's process
  std::string key;
  request_kind kind;
  span sent, deadline;
  int starts = 0;  ///< of handlers, on all nodes
  std::optional<span> finished{};  ///< when the first handler returned
  int answers = 0;
  span answered{0};
  std::optional<coppice::error> failure{};

  bool succeeded() const { return answers > 0 && !failure; }
  bool was_shed() const { return failure && failure->code() == coppice::errc::overloaded; }
};

class overload_cluster {
 public:
  static constexpr std::size_t nodes = 3;
  static constexpr milliseconds mode_after{500}, mode_recover_after{2'000};

  /// Returns when all nodes are up. `verbose`: prints the simulation's log.
  overload_cluster(std::uint64_t seed, service_spec service, bool verbose = false);
  ~overload_cluster();

  /// Sends a request and appends it to `requests`. False: the node is down or stalled.
  bool ask(std::size_t node, const std::string& key, request_kind kind, milliseconds timeout);
  /// Sends a one-way event to a pool.
  void notify(std::size_t node);

  // The following need a running node. Those that send a request advance the simulation.
  /// The requests in a durable actor's state, in the order in which it has applied them.
  std::vector<std::size_t> committed(const std::string& key);
  coppice::result<coppice::detail::group_state> group_state(std::size_t node);
  /// The length of the group's reply to `which_children`.
  coppice::result<std::size_t> count_children(std::size_t node);
  bool is_mode_on(std::size_t node) const;
  /// Sums over the running nodes: of `coppice_overloaded`, `coppice_shed_total`, and a queue's.
  double overloaded();
  double shed();
  double queue_metric(const std::string& name);

  const service_spec spec;
  std::vector<request_record> requests;
  std::vector<std::size_t> finish_order;  ///< indexes of `requests`, once for each handler run
  int notices_sent = 0, notices_handled = 0;
  int overloads_logged = 0, growths_logged = 0, modes_logged = 0;
  coppice::testing::memory_store store;

 private:
  struct process;
  coppice::testing::simulation_options options(std::uint64_t seed, bool verbose);
  void boot(coppice::testing::simulated_node& node);
  double sum(const std::string& metric, const char* priority);

  std::unique_ptr<process> processes_[nodes];

 public:
  coppice::testing::simulation run;  ///< last, because its nodes use the other members
};

}  // namespace overload_simulation
