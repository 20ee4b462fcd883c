// SPDX-License-Identifier: BSD-3-Clause
// Queues whose consumers shed deliveries, and modes that depend on a queue.
#include <coppice/actors/priority.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/mode.hpp>

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "queue_stage.hpp"

using namespace groups_tools;
using coppice::done;
using std::chrono::milliseconds;

namespace {

struct keyed_job {
  static constexpr std::string_view name = "overload.keyed_job";
  int number = 0, account = 0;
  static constexpr auto key = &keyed_job::account;
  using reply = done;
};
struct optional_keyed_job {
  static constexpr std::string_view name = "overload.optional_keyed_job";
  static constexpr auto priority = coppice::priority::optional;
  int number = 0, account = 0;
  static constexpr auto key = &optional_keyed_job::account;
  using reply = done;
};
/// A broker takes no messages with a key.
struct optional_job {
  static constexpr std::string_view name = "overload.optional_job";
  static constexpr auto priority = coppice::priority::optional;
  int number = 0, account = 0;
  using reply = done;
};
struct plain_job {
  static constexpr std::string_view name = "overload.plain_job";
  int number = 0, account = 0;
  using reply = done;
};

constexpr int job_count = 600, account_count = 100;
constexpr milliseconds job_time = 50ms;

struct consumer_state {
  bool is_stuck = false, fails = false;
  int started = 0;
  std::vector<int> handled{};
};

template <class E>
class consumer : public coppice::actor<E> {
 public:
  explicit consumer(consumer_state* state) : state_(*state) {}
  coppice::task<coppice::result<done>> on(const E& job) {
    ++state_.started;
    do {
      auto working = this->pause(job_time);
      co_await working;
    } while (state_.is_stuck);
    if (state_.fails) co_return coppice::fail("deliberate failure");
    state_.handled.push_back(job.number);
    co_return done{};
  }

 private:
  consumer_state& state_;
};

/// The queue at the broker.
struct broker_queue {
  std::deque<std::string> ready;
  std::set<std::uint64_t> unacknowledged;
  std::uint64_t delivered = 0;
};

/// Delivers up to its prefetch count, and wakes its user as soon as it can deliver more.
class mock_broker : public coppice::detail::event_broker {
 public:
  explicit mock_broker(std::shared_ptr<broker_queue> queue) : queue_(std::move(queue)) {}
  coppice::result<void> open(std::uint32_t prefetch) override {
    prefetch_ = prefetch;
    return {};
  }
  coppice::result<void> publish(std::uint64_t number, const std::string& body,
                                const headers&) override {
    queue_->ready.push_back(body);
    next_.kept.push_back(number);
    return {};
  }
  coppice::result<void> acknowledge(std::uint64_t tag) override {
    CHECK(queue_->unacknowledged.erase(tag) == 1);
    if (wake_) std::exchange(wake_, {})();
    return {};
  }
  coppice::result<incoming> poll() override {
    for (; !queue_->ready.empty() && queue_->unacknowledged.size() < prefetch_;
         queue_->ready.pop_front()) {
      queue_->unacknowledged.insert(++queue_->delivered);
      next_.events.push_back({queue_->delivered, false, queue_->ready.front()});
    }
    return std::exchange(next_, {});
  }
  void wait(std::function<void()> then) override { wake_ = std::move(then); }
  void forget() override { wake_ = {}; }

 private:
  const std::shared_ptr<broker_queue> queue_;
  std::uint32_t prefetch_ = 0;
  incoming next_;
  std::function<void()> wake_;
};

/// A queue in front of one replica, and a mode that depends on the queue.
struct queue_service : consumer_state, service {
  std::shared_ptr<broker_queue> use_broker() {
    const auto queue = std::make_shared<broker_queue>();
    coppice::detail::queue_registry::of(coppice::detail::core_of(run.system())).open_broker =
        [queue](const std::string&) { return std::make_shared<mock_broker>(queue); };
    return queue;
  }

  template <class E>
  coppice::ref<E> start(const coppice::queue_options& queue, coppice::group_options group = {}) {
    coppice::ref<E> jobs;
    group.id = "consumers";
    plant([&](coppice::children& top) {
      jobs =
          top.queue<E>(queue, top.replicas<consumer<E>>(group, static_cast<consumer_state*>(this)));
      basic = top.mode({.id = "basic", .when = {jobs}});
    });
    return jobs;
  }

  /// Enqueues a backlog. A single failed attempt would make a dead letter.
  template <class E>
  void start_with_backlog(const coppice::group_options& group) {
    const coppice::ref<E> jobs = start<E>({.id = "jobs", .retry = {1s, 1h, 1}}, group);
    for (int number = 0; number < job_count; ++number)
      run.send(jobs, E{number, number % account_count});
  }

  /// Returns the share of the time in which the consumer was busy.
  double drain() {
    while (handled.size() < job_count && run.now() < 30min) run.advance(100ms);
    const double busy = std::chrono::duration<double>{job_count * job_time} / run.now();
    run.advance(2s);
    return busy;
  }

  double shed() {
    double total = 0;
    for (const char* const priority : {"optional", "normal"})
      total += coppice::metrics::value(run.system(), "coppice_shed_total",
                                       {{"group", "/site/consumers"}, {"priority", priority}})
                   .value_or(0);
    return total;
  }

  bool has_handled_each_once() const {
    return handled.size() == job_count &&
           std::set<int>{handled.begin(), handled.end()}.size() == job_count;
  }

  bool has_kept_key_order() const {
    std::map<int, int> last;
    return std::all_of(handled.begin(), handled.end(), [&last](int number) {
      return std::exchange(last[number % account_count], number) <= number;
    });
  }

  coppice::mode basic;
};

}  // namespace

TEST_CASE("shed deliveries use no attempt, keep their order, and leave the consumer busy") {
  queue_service s;
  SUBCASE("optional, in a mailbox") { s.start_with_backlog<optional_keyed_job>({}); }
  SUBCASE("optional, in a pool") { s.start_with_backlog<optional_keyed_job>({.max_in_flight = 1}); }
  SUBCASE("max_wait, in a mailbox") { s.start_with_backlog<keyed_job>({.max_wait = 200ms}); }
  SUBCASE("max_wait, in a pool") {
    s.start_with_backlog<keyed_job>({.max_in_flight = 1, .max_wait = 200ms});
  }
  CHECK(s.drain() >= 0.8);
  CHECK(s.shed() > 0);
  CHECK(s.has_handled_each_once());
  CHECK(s.has_kept_key_order());
  CHECK(s.metric("dead") == 0);
  CHECK(s.metric("waiting") == 0);
}

TEST_CASE("shed deliveries from a broker use no attempt, and leave the consumer busy") {
  queue_service s;
  const auto broker = s.use_broker();
  SUBCASE("optional") { s.start_with_backlog<optional_job>({}); }
  SUBCASE("max_wait") { s.start_with_backlog<plain_job>({.max_in_flight = 1, .max_wait = 200ms}); }
  CHECK(s.drain() >= 0.8);
  CHECK(s.shed() > 0);
  CHECK(s.has_handled_each_once());
  CHECK(s.metric("dead") == 0);
  CHECK(broker->delivered == job_count);
  CHECK(broker->unacknowledged.empty());
}

TEST_CASE("shedding narrows a queue's concurrency, and time alone restores it") {
  queue_service s;
  s.start_with_backlog<plain_job>({.max_in_flight = 1, .max_wait = 200ms});
  s.run.advance(3s);
  CHECK(s.metric("in_hand") < 16);

  coppice::detail::delivery_window window{64};
  window.on_shed(5'000, 0);
  window.advance(5'999);
  CHECK(window.size() == 1);
  window.advance(7'000);
  CHECK(window.size() == 4);
  window.advance(60'000);
  CHECK(window.size() == 64);
}

TEST_CASE("a queue whose consumer is overloaded answers an operator's commands") {
  queue_service s;
  s.start_with_backlog<optional_keyed_job>({});
  REQUIRE(s.until([&s] { return s.shed() > 0; }));
  CHECK(s.command(service::verb::letters).empty());
  s.command(service::verb::pause);
  CHECK(s.metric("paused") == coppice::detail::queue_lanes);
  s.command(service::verb::resume);
  s.drain();
  CHECK(s.has_handled_each_once());
}

TEST_CASE("a mode is on while a queue's oldest due message has waited for a minute") {
  queue_service s;
  const auto jobs = s.start<keyed_job>({.id = "jobs", .attempt_timeout = 1h});
  SUBCASE("the consumer is stuck") { s.is_stuck = true; }
  SUBCASE("the queue is paused") { s.command(service::verb::pause); }
  s.run.send(jobs, keyed_job{1, 1});
  s.run.send(jobs, keyed_job{2, 2});
  s.run.advance(61s);
  CHECK_FALSE(s.basic);
  s.run.advance(3s);
  CHECK(s.basic);
  s.run.advance(1min);
  CHECK(s.basic);

  s.is_stuck = false;
  s.command(service::verb::resume);
  s.run.advance(29s);
  CHECK(s.handled.size() == 2);
  CHECK(s.basic);
  s.run.advance(3s);
  CHECK_FALSE(s.basic);
}

TEST_CASE("a message that is not due turns no mode on, nor does one behind it with the same key") {
  queue_service s;
  const auto jobs =
      s.start<keyed_job>({.id = "jobs", .retry = {10min, 1h, 5}, .attempt_timeout = 1h});
  SUBCASE("its handler is running") { s.is_stuck = true; }
  SUBCASE("it awaits a retry") { s.fails = true; }
  s.run.send(jobs, keyed_job{1, 1});
  s.run.send(jobs, keyed_job{2, 1});
  CHECK_FALSE(s.until([&s] { return static_cast<bool>(s.basic); }, 90s));
  CHECK(s.started == 1);

  s.is_stuck = s.fails = false;
  for (int second = 0; second < 660 && s.handled.size() < 2 && !s.basic; ++second)
    s.run.advance(1s);
  s.run.advance(5s);
  CHECK(s.handled.size() == 2);
  CHECK_FALSE(s.basic);
}
