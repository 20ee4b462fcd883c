// SPDX-License-Identifier: BSD-3-Clause
// Where a queue's jobs run. Unless a node fails, no job may be lost or run twice.
#include "changing_cluster.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <algorithm>
#include <map>
#include <variant>

using namespace changing;

namespace {

struct render {
  static constexpr std::string_view name = "queue_move.render";
  int number = 0;
  using reply = done;
};
struct keyed_render {
  static constexpr std::string_view name = "queue_move.keyed_render";
  int number = 0;
  static constexpr auto key = &keyed_render::number;
  using reply = done;
};

struct job_runs {
  std::map<int, int> begun{}, finished{};  ///< by the job's number
  millis takes = 10s;  ///< of the jobs that begin from now on
};

template <class Job>
class renderer : public actor<Job> {
 public:
  explicit renderer(job_runs* runs) : runs_(*runs) {}
  task<done> on(const Job& job) {
    ++runs_.begun[job.number];
    auto working = this->pause(runs_.takes);
    co_await working;
    ++runs_.finished[job.number];
    co_return done{};
  }

 private:
  job_runs& runs_;
};

/// Two jobs of 10 s arrive each second, before, during and after the event.
template <class Job>
void check_jobs_run_once(const std::function<void(cluster_with<ref<Job>>&)>& event) {
  job_runs runs;
  const auto build = [&runs](children& top, std::size_t) {
    const ref<Job> pool = top.replicas<renderer<Job>>(
        {.id = "renderers", .role = "host", .replicas = 16, .max_in_flight = 1}, &runs);
    return top.queue(queue_options{.id = "jobs", .role = "host"}, pool);
  };
  cluster_with<ref<Job>> c{{.hosts = 3}, build};
  c.start();
  int sent = 0;
  c.repeat(500ms, [&] { c.send(0, Job{sent++}); });
  c.run.advance(15s);
  event(c);
  c.run.advance(12s);
  c.end_load();
  c.run.advance(30s);

  CHECK(std::ssize(runs.finished) == sent);
  CHECK(std::ranges::count_if(runs.begun, [](const auto& job) { return job.second > 1; }) == 0);
  CHECK(c.dead_letters() == 0);
}

template <class Event>
void check_both_queues(const Event& event) {
  SUBCASE("without keys") { check_jobs_run_once<render>(event); }
  SUBCASE("with keys") { check_jobs_run_once<keyed_render>(event); }
}

constexpr int last_jobs = 200;

/// Enqueues its jobs one-way when it is told to stop, and then delays the queue's stop by `waits`.
class last_minute_producer : public actor<> {
 public:
  last_minute_producer(ref<render> queue, millis waits) : queue_(std::move(queue)), waits_(waits) {}
  task<> stopping(const exit_reason&) {
    for (int i = 0; i < last_jobs; ++i) send(queue_, render{i});
    if (waits_ == 0ms) co_return;
    auto waiting = pause(waits_);
    co_await waiting;
  }

 private:
  const ref<render> queue_;
  const millis waits_;
};

void check_last_jobs_survive_restart(millis producer_waits) {
  job_runs runs;
  testing::executor run;
  testing::memory_store store{{.max_latency = 2ms}};
  store.connect(run);
  const auto build = [&runs, producer_waits](children& top) {
    const ref<render> pool =
        top.replicas<renderer<render>>({.id = "renderers", .replicas = 50}, &runs);
    top.add<last_minute_producer>("producer", top.queue("jobs", pool), producer_waits);
  };
  std::optional<supervised_tree> tree{std::in_place, run.system(), "app", build};
  run.advance(1s);

  tree->request_stop();
  run.advance(30s);
  REQUIRE(tree->ended());
  tree.emplace(run.system(), "app", build);
  run.advance(5min);

  CHECK(runs.finished.size() == last_jobs);
}

}  // namespace

TEST_CASE("a rolling restart repeats no running job") {
  check_both_queues([](auto& c) { c.restart_hosts(); });
}

TEST_CASE("a host that joins repeats no running job") {
  check_both_queues([](auto& c) { c.join(); });
}

TEST_CASE("a drain and an undrain repeat no running job") {
  check_both_queues([](auto& c) {
    c.run.drain(1);
    c.run.advance(15s);
    c.run.undrain(1);
  });
}

TEST_CASE("a host that stops repeats no running job") {
  check_both_queues([](auto& c) { c.stop(1); });
}

TEST_CASE("each job runs once if no node changes") {
  check_both_queues([](auto&) {});
}

TEST_CASE("a queue stores the messages in its own mailbox before it stops") {
  check_last_jobs_survive_restart(0ms);
}

TEST_CASE("a queue stores the messages that it gets a second before it stops") {
  check_last_jobs_survive_restart(1s);
}

TEST_CASE("one producer's jobs without a key use the permits of all nodes") {
  for (const auto& [jobs, asks] : {std::pair{120, false}, {120, true}, {720, true}}) {
    INFO(jobs, " jobs, as requests: ", asks);
    job_runs runs;
    const auto build = [&runs](children& top, std::size_t) {
      const ref<render> pool = top.replicas<renderer<render>>(
          {.id = "renderers", .replicas = 20, .max_in_flight = 1}, &runs);
      return top.queue(queue_options{.id = "jobs", .max_in_flight = 20}, pool);
    };
    cluster_with<ref<render>> c{{.callers = 0, .hosts = 6}, build};
    c.start();

    for (int i = 0; i < jobs; ++i)
      if (asks) c.begin(0, render{i});
      else c.send(0, render{i});
    c.run.advance(jobs / (6 * 20) * runs.takes + 2s);

    CHECK(std::ssize(runs.finished) == jobs);
  }
}

TEST_CASE("deliveries are recalled from a consumer that loses power, without using an attempt") {
  job_runs runs{.takes = 20ms};
  const auto build = [&runs](children& top, std::size_t) {
    const ref<keyed_render> pool = top.replicas<renderer<keyed_render>>(
        {.id = "renderers", .role = "host", .replicas = 4, .max_in_flight = 1}, &runs);
    return top.queue(queue_options{.id = "jobs", .role = "caller", .retry = {.max_attempts = 1}},
                     pool);
  };
  cluster_with<ref<keyed_render>> c{{.hosts = 3}, build};
  c.start();
  int sent = 0;
  c.repeat(5ms, [&] { c.begin(0, keyed_render{sent++}); });
  c.run.advance(500ms);

  c.run.end(1, testing::crash::powered_off);
  c.run.advance(200ms);
  c.end_load();
  c.run.advance(1s);

  CHECK(std::ssize(runs.finished) == sent);
}

TEST_CASE("a recalled delivery that finds no free replica returns to its queue") {
  job_runs runs{.takes = 11min};  // a delivery waits for ten minutes
  const auto build = [&runs](children& top, std::size_t) {
    const ref<render> pool = top.replicas<renderer<render>>(
        {.id = "renderers", .role = "host", .replicas = 1, .max_in_flight = 1}, &runs);
    return top.queue(queue_options{.id = "jobs", .role = "caller", .retry = {.max_attempts = 1}},
                     pool);
  };
  cluster_with<ref<render>> c{{.hosts = 2}, build};
  c.start();
  for (int i = 0; i < 2; ++i) REQUIRE(c.ask(0, render{i}));
  c.run.advance(1s);
  REQUIRE(runs.begun.size() == 2);
  runs.takes = 20ms;

  c.run.end(1, testing::crash::powered_off);
  c.run.advance(11min + 5s);

  CHECK(runs.finished.size() == 2);
}

TEST_CASE("a success from another node counts after its request's deadline") {
  job_runs runs{.takes = 20s};
  const auto build = [&runs](children& top, std::size_t) {
    const ref<render> pool =
        top.replicas<renderer<render>>({.id = "renderers", .role = "host", .replicas = 1}, &runs);
    // The request's deadline is the time to live. The partitions run on the caller too.
    return top.queue<render>(
        {.id = "jobs", .retry = {1s, 1s, 1}, .attempt_timeout = 1s, .time_to_live = 5s}, pool);
  };
  cluster_with<ref<render>> c{{.hosts = 1}, build};
  c.start();
  c.send(0, render{1});
  const auto dead = [&c] {
    return metrics::value(c.run[0].system(), "coppice_queue_dead", {{"queue", "jobs"}});
  };
  c.run.advance(15s);
  CHECK(dead() == 1);
  c.run.advance(10s);
  CHECK(dead() == 0);
  CHECK(runs.begun.at(1) == 1);
}

// ---- deployments that change the event ----------------------------------------------------------

namespace {

using two_kinds = std::variant<int, std::string>;
using three_kinds = std::variant<int, std::string, bool>;

template <class Detail>
struct order_event {
  static constexpr std::string_view name = "queue_move.order_event";
  int order = 0, number = 0;
  Detail detail{};
  static constexpr auto key = &order_event::order;
  using reply = done;
};
/// It has no `downgrade`.
struct migrated_event {
  static constexpr std::string_view name = "queue_move.order_event";
  int order = 0, number = 0;
  std::string detail{};
  static constexpr auto key = &migrated_event::order;
  using reply = done;

  static constexpr int schema_version = 2;
  using previous_version = order_event<two_kinds>;
  static migrated_event upgrade(const previous_version& old) { return {old.order, old.number}; }
};
/// Each one holds the alternative that `two_kinds` lacks.
struct third_kind_event {
  static constexpr std::string_view name = "queue_move.order_event";
  int order = 0, number = 0;
  three_kinds detail{true};
  static constexpr auto key = &third_kind_event::order;
  using reply = done;
};

struct projected {
  std::map<int, std::vector<int>> numbers;  ///< by order
  bool is_up = true;
};
template <class E>
class projection : public actor<E> {
 public:
  explicit projection(projected* to) : to_(*to) {}
  result<done> on(const E& e) {
    if (!to_.is_up) return retry_later("the database is down");
    to_.numbers[e.order].push_back(e.number);
    return done{};
  }

 private:
  projected& to_;
};

constexpr int orders = 10;
struct place_order {
  static constexpr std::string_view name = "queue_move.place_order";
  int order = 0;
  static constexpr auto key = &place_order::order;
  using reply = done;
};
struct order_state {
  int events = 0;
};
template <class E>
class order : public durable<order_state, place_order> {
 public:
  explicit order(ref<E> queue) : events_(std::move(queue)) {}
  done on(const place_order& p) {
    deliver(*this, events_, E{p.order, change().events++});
    return {};
  }

 private:
  ref<E> events_;
};

template <class E>
ref<place_order> add_shop(children& top, projected* seen) {
  const ref<E> events = top.queue<E>({.id = "events", .role = "host", .retry = {1s, 2s, 3}},
                                     top.add<projection<E>>("projection", seen));
  return top.keyed<order<E>>({.id = "orders", .role = "host"}, events);
}

}  // namespace

TEST_CASE_TEMPLATE("events are handled in order while a build with a changed event is deployed",
                   New, order_event<three_kinds>, third_kind_event, migrated_event) {
  projected seen;
  SUBCASE("while the consumer works") {}
  SUBCASE("with a backlog") { seen.is_up = false; }
  bool is_new = false;
  cluster_with<ref<place_order>> c{{}, [&](children& top, std::size_t) {
                                     return is_new ? add_shop<New>(top, &seen)
                                                   : add_shop<order_event<two_kinds>>(top, &seen);
                                   }};
  c.start();
  int sent = 0;
  c.repeat(50ms, [&] { c.begin(0, place_order{sent++ % orders}); });
  c.run.advance(1s);
  is_new = true;
  c.restart_hosts();
  c.end_load();
  seen.is_up = true;
  c.run.advance(10s);

  int handled = 0;
  for (const auto& [order, numbers] : seen.numbers) {
    handled += static_cast<int>(numbers.size());
    CHECK(std::ranges::is_sorted(numbers));
  }
  CHECK(handled == sent);
}
