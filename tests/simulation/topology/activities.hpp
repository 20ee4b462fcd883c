// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "faults.hpp"
#include "history.hpp"
#include "plan.hpp"

#include <coppice/actors/retry.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <algorithm>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

/// Durable callers that run activities in a plan's environment. The worker has the kind of the
/// plan's last stage, and misbehaves like its handlers.
namespace topology::activities {

struct job_reply {
  std::size_t job = 0;
};
struct job {
  static constexpr std::string_view name = "topology.job";
  std::size_t id = 0;  ///< the index of its `job_record`
  std::size_t worker = 0;
  std::string request{};
  static constexpr auto key = &job::worker;
  static constexpr auto idempotency_key = &job::request;
  using reply = job_reply;
};

/// The committed jobs of a caller or of a durable worker.
struct job_lists {
  std::vector<std::size_t> started{}, finished{};
};
struct start_job {
  static constexpr std::string_view name = "topology.start_job";
  std::size_t caller = 0;
  bool erases = false;
  static constexpr auto key = &start_job::caller;
  using reply = done;
};
struct read_jobs {
  static constexpr std::string_view name = "topology.read_jobs";
  std::size_t of = 0;
  static constexpr auto key = &read_jobs::of;
  using reply = job_lists;
};

inline constexpr std::size_t caller_count = 12, worker_count = 3;

/// One call of `start_activity`, whether or not its turn was committed.
struct job_record {
  std::size_t attempts = 0;
  std::set<std::string> keys{}, outcomes{};
  std::optional<std::size_t> predecessor{};  ///< of the same caller
};

struct job_history {
  void report(violation_kind kind, std::size_t id, const std::string& text) {
    found.push_back({kind, "activity " + std::to_string(id) + ' ' + text});
  }

  /// Returns how long the attempt takes.
  milliseconds begin_attempt(const job& j) {
    job_record& record = jobs[j.id];
    record.keys.insert(j.request);
    // After a fault, a delivery of the partition's last owner may still wait in a mailbox.
    if (planned.faults.empty() && !record.outcomes.empty())
      report(violation_kind::needless_execution, j.id, "has started after its result");
    if (record.predecessor && jobs[*record.predecessor].attempts == 0) jumped.insert(j.id);
    const bool overruns = ++record.attempts == 1 && planned.handlers.overruns && j.id % 11 == 0;
    return overruns ? 1'500ms : std::min(planned.handlers.work, 15ms);
  }
  result<job_reply> end_attempt(const job& j) const {
    const handler_plan& how = planned.handlers;
    if (jobs[j.id].attempts < 4 && how.fails && j.id % 5 == 0) return fail("it fails");
    if (jobs[j.id].attempts < 3 && how.defers && j.id % 7 == 0) return retry_later("not yet");
    if (jobs[j.id].attempts < 2 && how.throws && j.id % 13 == 0) throw std::runtime_error{"a bug"};
    return job_reply{j.id};
  }

  const plan& planned;
  std::vector<job_record> jobs{};
  std::set<std::size_t> jumped{};  ///< they have started although their predecessor has not
  violations found{};
};

template <class Base>
class worker : public Base {
 public:
  explicit worker(job_history* seen) : seen_(*seen) {}

  task<result<job_reply>> on(const job& j) {
    auto working = this->pause(seen_.begin_attempt(j));
    co_await working;
    result<job_reply> outcome = seen_.end_attempt(j);
    if constexpr (requires { typename Base::durable_turns; }) {
      if (std::ranges::count(this->state().finished, j.id) > 0)
        seen_.report(violation_kind::duplicate, j.id, "was applied again by a durable worker");
      if (outcome) this->change().finished.push_back(j.id);
    }
    co_return outcome;
  }

 private:
  job_history& seen_;
};
using plain_worker = worker<actor<interleaved<job>>>;
using durable_worker = worker<durable<job_lists, job>>;

class caller : public durable<job_lists, start_job, read_jobs, activity_result<job>> {
 public:
  caller(job_history* seen, activity_ref<job> jobs) : seen_(*seen), jobs_(std::move(jobs)) {}

  done on(const start_job& request) {
    const std::size_t id = seen_.jobs.size();
    job_record& record = seen_.jobs.emplace_back();
    if (!state().started.empty()) record.predecessor = state().started.back();
    if (request.erases) erase();
    change().started.push_back(id);
    start_activity(*this, jobs_, job{id, id % worker_count});
    return {};
  }
  task<done> on(const activity_result<job>& r) {
    auto waiting = pause(1ms);
    co_await waiting;
    job_record& record = seen_.jobs[r.request.id];
    record.keys.insert(r.request.request);
    if (!r.outcome) record.outcomes.insert(r.outcome.error().not_executed() ? "refused" : "failed");
    else record.outcomes.insert(r.outcome->job == r.request.id ? "replied" : "wrong");
    change().finished.push_back(r.request.id);
    co_return done{};
  }
  job_lists on(const read_jobs&) { return state(); }

 private:
  job_history& seen_;
  const activity_ref<job> jobs_;
};

class scenario {
 public:
  scenario(const plan& p, bool verbose)
      : seen_{p},
        callers_(2 * p.nodes),
        nodes_{p,
               {.build = [this](testing::simulated_node& n, children& tree) { build(n, tree); },
                .on_end = [this](std::size_t machine) { callers_[machine] = {}; },
                .send_burst = [this](milliseconds delay) { send_burst(delay); }},
               verbose} {
    random_source random{p.seed};
    options_.retry = {20ms, 400ms, random.pick({1u, 2u, 20u})};
    options_.attempt_timeout = 1s;
    options_.time_to_live = random.pick<milliseconds>({1s, 20s, 1'000h});
    options_.max_in_flight = random.pick({1u, 4u, 64u});
    options_.capacity = random.pick({32u, 1'000'000u});
    options_.role = random.pick<std::string>({"", "", role_of_one, role_of_two});
    has_guard_ = random.one_in(4);
  }

  violations play() {
    if (!nodes_.start_all()) return {{violation_kind::unreachable, "the nodes do not start"}};
    nodes_.run.advance(2'500ms);
    fault_injector{nodes_}.play();
    nodes_.start_all();
    for (std::size_t each = 0; each < caller_count; ++each) check_results(each);
    for (std::size_t id = 0; id < seen_.jobs.size(); ++id) check_attempts(id);
    return seen_.found;
  }

 private:
  ref<job> add_worker(children& tree) {
    group_options group{.id = "worker"};
    group.child.backoff = {1ms, 50ms, 1'000};
    group.idempotency_ttl = 500h;  // more than any clock is wrong
    switch (seen_.planned.stages.back().kind) {
      case part::replicas: return tree.replicas<plain_worker>(group, &seen_);
      case part::singleton: return tree.singleton<plain_worker>(group, &seen_);
      case part::keyed: return tree.keyed<plain_worker>(group, &seen_);
      case part::durable_keyed: return tree.keyed<durable_worker>(group, &seen_);
      case part::durable_singleton: return tree.singleton<durable_worker>(group, &seen_);
      default: group.child.id = group.id; return tree.add<plain_worker>(group.child, &seen_);
    }
  }

  void build(testing::simulated_node& n, children& tree) {
    ref<job> to = add_worker(tree);
    if (has_guard_) to = tree.guard({.id = "guard"}, to);
    callers_[n.index()] = tree.keyed<caller>("callers", &seen_, tree.activity<job>(options_, to));
  }

  void send_burst(milliseconds delay) {
    testing::simulation& run = nodes_.run;
    const plan& p = seen_.planned;
    for (std::size_t i = 0; i < p.burst_size; ++i)
      run.after(delay + milliseconds{run.any(p.burst_duration.count())}, [this, &run, &p] {
        const start_job request{run.any(caller_count), p.handlers.erases && run.any(8) == 0};
        run.run_on(nodes_.any_machine(),
                   [&](testing::simulated_node& n) { n.run().send(callers_[n.index()], request); });
      });
  }

  /// Each committed start has one committed result, in order, and an erased start has none.
  void check_results(std::size_t of) {
    std::string text = "cannot be read";
    for (const auto end = nodes_.run.now() + 5min; nodes_.run.now() < end; nodes_.run.advance(1s)) {
      const auto lists = nodes_.ask<read_jobs>(0, callers_[0], {of});
      if (!lists) continue;
      if (lists->finished == lists->started) return;
      text = "has started";
      for (const std::size_t id : lists->started) text += ' ' + std::to_string(id);
      text += ", but has the results";
      for (const std::size_t id : lists->finished) text += ' ' + std::to_string(id);
      if (lists->finished.size() >= lists->started.size()) break;
    }
    seen_.found.push_back({violation_kind::lost, "caller " + std::to_string(of) + ' ' + text});
  }

  void check_attempts(std::size_t id) {
    const job_record& record = seen_.jobs[id];
    if (record.keys.size() > 1 || record.keys.contains(""))
      seen_.report(violation_kind::duplicate, id, "has not had exactly one idempotency key");
    if (record.outcomes.size() > 1 || record.outcomes.contains("wrong"))
      seen_.report(violation_kind::different_reply, id, "has had another result");
    if (record.outcomes.contains("refused") && record.attempts > 0)
      seen_.report(violation_kind::executed_but_refused, id, "has run");
    if (seen_.jumped.contains(id) && seen_.jobs[*record.predecessor].outcomes.contains("replied"))
      seen_.report(violation_kind::reordered, id, "has started before its predecessor");
  }

  job_history seen_;
  queue_options options_{.id = "jobs"};
  bool has_guard_ = false;
  std::vector<ref<start_job, read_jobs>> callers_;  ///< by machine
  service nodes_;
};

}  // namespace topology::activities
