// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_nodes.hpp"
#include "load_schedule.hpp"
#include "scratch.hpp"

#include <coppice/actors/priority.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <vector>

/// A node under load: the requests, a handler for them, and the closed and open loops that send
/// them.
namespace coppice::bench {

inline constexpr std::chrono::milliseconds handler_wait{5}, handler_cpu_time{1};

enum class workload : std::uint8_t { none, waits, computes };

template <coppice::priority Priority>
struct basic_job {
  static constexpr std::uint64_t untracked = std::numeric_limits<std::uint64_t>::max();

  std::uint64_t account = 0;
  workload work = workload::none;
  std::uint64_t number = untracked;  ///< its index in the schedule

  static constexpr auto key = &basic_job::account;
  static constexpr auto priority = Priority;
  using reply = done;
};
using job = basic_job<priority::normal>;
using critical_job = basic_job<priority::critical>;
using job_ref = ref<job, critical_job>;

/// Records which requests of a schedule have reached a handler, which a caller cannot know.
class execution_log {
 public:
  /// Only while no scheduled request is in flight.
  void reset(std::size_t requests) { executed_ = std::vector<std::atomic<bool>>(requests); }
  void add(std::uint64_t number) {
    if (number != job::untracked) executed_.at(number) = true;
  }
  bool contains(std::uint64_t number) const { return executed_.at(number); }

 private:
  std::vector<std::atomic<bool>> executed_;
};

/// Keeps the calling thread busy until it has used this much CPU time.
void use_cpu(std::chrono::nanoseconds time);

/// Does the work that a job names. `Base` is an actor class that accepts both kinds of job.
template <class Base>
class job_handler : public Base {
 public:
  explicit job_handler(execution_log* executions) : executions_(executions) {}

  template <coppice::priority Priority>
  task<done> on(const basic_job<Priority>& j) {
    executions_->add(j.number);
    if (j.work == workload::computes) use_cpu(handler_cpu_time);
    if (j.work == workload::waits) {
      auto waiting = this->pause(handler_wait);
      co_await waiting;
    }
    if constexpr (requires { typename Base::durable_turns; }) ++this->change().jobs;
    co_return done{};
  }

 private:
  execution_log* executions_;
};
using serial_handler = job_handler<actor<job, critical_job>>;

/// Where one stream of requests goes, and what they ask for.
struct destination {
  job_ref to;
  workload work = workload::waits;
  std::uint32_t keys = 1;
  std::uint32_t first_key = 0;
};

/// A node with default options and its own SQLite store. It logs to a temporary file.
class loaded_node {
 public:
  using builder = std::function<void(children&, execution_log*)>;
  /// Runs on the calling thread during the load, and is given the time at which that began.
  using monitor = std::function<void(std::chrono::steady_clock::time_point)>;

  explicit loaded_node(const builder& build);

  /// The replies per second of each destination, measured side by side in closed loops. Activates
  /// all keys first, and throws if a request fails.
  std::vector<double> measure_capacity(const std::vector<destination>& all);
  /// Sends each request to the destination of its stream when it is due, regardless of replies, and
  /// records its outcome in place. Returns when all have one.
  void run(request_list& schedule, const std::vector<destination>& streams,
           const monitor& meanwhile = {});

  unsigned workers() const { return workers_; }

 private:
  scratch folder_;
  execution_log executions_;
  work load_;
  node node_;
  unsigned workers_ = 0;
};

}  // namespace coppice::bench
