// SPDX-License-Identifier: BSD-3-Clause
#include "overload_cluster.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/actors/priority.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <cstdio>
#include <utility>

namespace overload_simulation {

using namespace coppice;
using namespace std::chrono_literals;

namespace {

constexpr std::string_view job_names[] = {"overload.normal", "overload.idempotent",
                                          "overload.critical", "overload.optional"};

template <request_kind Kind>
struct job {
  static constexpr std::string_view name = job_names[static_cast<std::size_t>(Kind)];
  static constexpr bool idempotent =
      Kind == request_kind::idempotent || Kind == request_kind::optional;
  static constexpr auto priority = Kind == request_kind::critical   ? coppice::priority::critical
                                   : Kind == request_kind::optional ? coppice::priority::optional
                                                                    : coppice::priority::normal;
  std::string account;
  std::size_t id = 0;
  static constexpr auto key = &job::account;
  using reply = done;
};
using normal_job = job<request_kind::normal>;
using idempotent_job = job<request_kind::idempotent>;
using critical_job = job<request_kind::critical>;
using optional_job = job<request_kind::optional>;
using jobs_ref = ref<normal_job, idempotent_job, critical_job, optional_job>;

struct notice {
  static constexpr std::string_view name = "overload.notice";
};
struct applied_jobs {
  std::vector<std::size_t> ids;
};
struct read_applied {
  static constexpr std::string_view name = "overload.read_applied";
  std::string account;
  static constexpr auto key = &read_applied::account;
  using reply = applied_jobs;
};

template <class Base>
class recording_worker : public Base {
 public:
  explicit recording_worker(overload_cluster* cluster) : cluster_(*cluster) {}

 protected:
  task<done> work_on(std::size_t id) {
    ++cluster_.requests[id].starts;
    cluster_.run.note('#' + std::to_string(id) + " starts");
    auto working = this->pause(cluster_.spec.work);
    co_await working;
    if (auto& finished = cluster_.requests[id].finished; !finished) finished = cluster_.run.now();
    cluster_.finish_order.push_back(id);
    co_return done{};
  }

  overload_cluster& cluster_;
};

class plain_worker : public recording_worker<
                         actor<normal_job, idempotent_job, critical_job, optional_job, notice>> {
 public:
  using recording_worker::recording_worker;
  template <request_kind Kind>
  task<done> on(const job<Kind>& j) {
    return work_on(j.id);
  }
  task<> on(const notice&) {
    auto working = pause(cluster_.spec.work);
    co_await working;
    ++cluster_.notices_handled;
  }
};

class durable_worker : public recording_worker<durable<applied_jobs, normal_job, idempotent_job,
                                                       critical_job, optional_job, read_applied>> {
 public:
  using recording_worker::recording_worker;
  template <request_kind Kind>
  task<done> on(const job<Kind>& j) {
    change().ids.push_back(j.id);
    return work_on(j.id);
  }
  applied_jobs on(const read_applied&) { return state(); }
};

/// Where a node's requests go.
struct entrance {
  jobs_ref direct{};
  ref<normal_job> normal_queue{};
  ref<optional_job> optional_queue{};
};

struct submit {
  std::size_t id;
  milliseconds timeout;
};

class caller : public actor<submit> {
 public:
  caller(overload_cluster* cluster, entrance to) : cluster_(*cluster), to_(std::move(to)) {}

  void on(const submit& s) {
    if (to_.normal_queue) return call(to_.normal_queue, s);
    if (to_.optional_queue) return call(to_.optional_queue, s);
    switch (cluster_.requests[s.id].kind) {
      case request_kind::normal: return call<normal_job>(to_.direct, s);
      case request_kind::idempotent: return call<idempotent_job>(to_.direct, s);
      case request_kind::critical: return call<critical_job>(to_.direct, s);
      case request_kind::optional: return call<optional_job>(to_.direct, s);
    }
  }

 private:
  template <class E>
  void call(const ref<E>& to, const submit& s) {
    ask(to, E{cluster_.requests[s.id].key, s.id}, s.timeout)
        .then([this, id = s.id](const result<done>& reply) { record(id, reply); });
  }
  void record(std::size_t id, const result<done>& reply) {
    request_record& request = cluster_.requests[id];
    ++request.answers;
    request.answered = cluster_.run.now();
    if (!reply) request.failure = reply.error();
    cluster_.run.note('#' + std::to_string(id) + ' ' +
                      std::string{reply ? "done" : name(reply.error().code())});
  }

  overload_cluster& cluster_;
  const entrance to_;
};

template <class E>
result<typename E::reply> ask_and_wait(testing::simulation& run, std::size_t node, const ref<>& to,
                                       const E& request, milliseconds timeout) {
  std::optional<testing::executor::question<E>> asked;
  run.run_on(node, [&](testing::simulated_node& n) {
    asked = n.run().begin_ask(detail_ref::make<ref<E>>(detail_ref::get(to)), request, timeout);
  });
  if (!asked) return error{errc::unreachable, "the node is down or stalled"};
  auto& pending = *asked;
  if (run.advance_until([&] { return pending.answered(); }, timeout)) return pending.take();
  return error{errc::timeout, "no reply"};
}

jobs_ref add_receiver(children& top, overload_cluster* cluster) {
  const group_options& group = cluster->spec.group;
  switch (cluster->spec.receiver) {
    case receiver_kind::pool: return top.replicas<plain_worker>(group, cluster);
    case receiver_kind::keyed: return top.keyed<plain_worker>(group, cluster);
    case receiver_kind::durable: return top.keyed<durable_worker>(group, cluster);
    case receiver_kind::singleton: return top.singleton<plain_worker>(group, cluster);
    case receiver_kind::durable_singleton: return top.singleton<durable_worker>(group, cluster);
  }
  return {};
}

}  // namespace

struct overload_cluster::process {
  std::optional<supervised_tree> tree;
  ref<> group;
  mode degraded;
  ref<submit> client;
};

overload_cluster::overload_cluster(std::uint64_t seed, service_spec service, bool verbose)
    : spec(std::move(service)),
      store{{.seed = seed, .max_latency = 2ms}},
      run{options(seed, verbose)} {
  run.start();
  REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
  run.advance(1200ms);
}

overload_cluster::~overload_cluster() = default;

testing::simulation_options overload_cluster::options(std::uint64_t seed, bool verbose) {
  testing::simulation_options o{
      .seed = seed,
      .nodes = {"alpha", "beta", "gamma"},
      .liveness = loopback_liveness,
      .roles = {{"alpha", {"front"}}, {"beta", {"back"}}, {"gamma", {"back"}}}};
  o.on_start = [this](testing::simulated_node& n) { boot(n); };
  o.on_end = [this](testing::simulated_node& n) { processes_[n.index()].reset(); };
  o.on_log = [this](testing::simulated_node&, const std::string& line) {
    overloads_logged += line.find("overloaded: shedding requests") != std::string::npos;
    growths_logged += line.find("the pool has grown") != std::string::npos;
    modes_logged += line.find("the mode is on") != std::string::npos;
  };
  if (verbose) o.tell = [](const std::string& line) { std::puts(line.c_str()); };
  return o;
}

void overload_cluster::boot(testing::simulated_node& node) {
  store.connect(node);
  process& here = *(processes_[node.index()] = std::make_unique<process>());
  const auto to = std::make_shared<entrance>();
  here.tree.emplace(node.system(), "site", [this, &here, to](children& top) {
    here.group = to->direct = add_receiver(top, this);
    if (spec.guard) to->direct = top.guard(*spec.guard, to->direct);
    ref<> first = to->direct;
    if (spec.queue && spec.queued == request_kind::optional)
      first = to->optional_queue = top.queue<optional_job>(*spec.queue, to->direct);
    else if (spec.queue) first = to->normal_queue = top.queue<normal_job>(*spec.queue, to->direct);
    here.degraded = top.mode(
        {.id = "basic", .when = {first}, .after = mode_after, .recover_after = mode_recover_after});
  });
  node.run().run_until_idle();
  if (const auto why = here.tree->ended()) FAIL(why->text());
  node.plant(here.tree->root());
  here.client = node.system().spawn<caller>({.id = "caller"}, this, *to);
}

bool overload_cluster::ask(std::size_t node, const std::string& key, request_kind kind,
                           milliseconds timeout) {
  return run.run_on(node, [&](testing::simulated_node& n) {
    run.note('#' + std::to_string(requests.size()) + " is sent by " + n.name() + " to key " + key);
    requests.push_back({node, n.life(), key, kind, run.now(), run.now() + timeout});
    n.run().send(processes_[node]->client, submit{requests.size() - 1, timeout});
  });
}

void overload_cluster::notify(std::size_t node) {
  notices_sent += run.run_on(node, [&](testing::simulated_node& n) {
    n.run().send(detail_ref::make<ref<notice>>(detail_ref::get(processes_[node]->group)), notice{});
  });
}

std::vector<std::size_t> overload_cluster::committed(const std::string& key) {
  return ask_and_wait(run, 0, processes_[0]->group, read_applied{key}, 10s).value().ids;
}

result<detail::group_state> overload_cluster::group_state(std::size_t node) {
  return ask_and_wait(run, node, processes_[node]->group, detail::get_group_state{}, 100ms);
}

result<std::size_t> overload_cluster::count_children(std::size_t node) {
  const auto list = ask_and_wait(run, node, processes_[node]->group, which_children{}, 100ms);
  if (!list) return list.error();
  return list->children.size();
}

bool overload_cluster::is_mode_on(std::size_t node) const {
  return static_cast<bool>(processes_[node]->degraded);
}

double overload_cluster::sum(const std::string& metric, const char* priority) {
  double total = 0;
  for (std::size_t node = 0; node < nodes; ++node) {
    if (!run[node].running()) continue;
    coppice::system& home = run[node].system();
    for (const std::string& id :
         {spec.group.id, spec.guard ? spec.guard->id : "", spec.queue ? spec.queue->id : ""}) {
      const std::string path = "/site/" + id;
      total += (priority ? metrics::value(home, metric, {{"group", path}, {"priority", priority}})
                         : metrics::value(home, metric, {{"group", path}}))
                   .value_or(0);
    }
  }
  return total;
}

double overload_cluster::overloaded() { return sum("coppice_overloaded", nullptr); }

double overload_cluster::shed() {
  double total = 0;
  for (const char* const priority : {"optional", "normal", "critical"})
    total += sum("coppice_shed_total", priority);
  return total;
}

double overload_cluster::queue_metric(const std::string& name) {
  double total = 0;
  for (std::size_t node = 0; spec.queue && node < nodes; ++node)
    if (run[node].running())
      total +=
          metrics::value(run[node].system(), "coppice_queue_" + name, {{"queue", spec.queue->id}})
              .value_or(0);
  return total;
}

}  // namespace overload_simulation
