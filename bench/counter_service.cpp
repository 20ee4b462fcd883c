// SPDX-License-Identifier: BSD-3-Clause
// The service that `bench_service_rows` measures: durable counters and a queue behind HTTP.
// `--against` also compiles this file with other commits, so it uses only the API of 6398330.
//
// POST /increment/KEY     increments a counter
// POST /once/KEY          the same, once for each value of the header Idempotency-Key
// POST /enqueue/KEY       enqueues a message that increments a counter
// POST /consumed/COUNT    responds when that many enqueued increments are committed
// POST /loop/CALLERS      increments random counters in a closed loop; responds with the rate
// POST /keys/COUNT        activates that many counters, which later loops choose from
// POST /fill/COUNT        creates that many large states
// POST /backlog/COUNT     enqueues that many large messages, and only then consumes them

#include "service_workload.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <utility>

namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;
namespace http = coppice::http;
namespace workload = coppice::bench::workload;

constexpr auto deadline = 60s;

struct counter_state {
  std::uint64_t value = 0;
  std::string payload;
};
struct count {
  std::uint64_t value = 0;
};
struct increment {
  static constexpr std::string_view name = "bench.increment";
  std::string of;
  static constexpr auto key = &increment::of;
  using reply = count;
};
struct increment_once {
  static constexpr std::string_view name = "bench.increment_once";
  std::string of, id;
  static constexpr auto key = &increment_once::of;
  [[maybe_unused]] static constexpr auto idempotency_key = &increment_once::id;
  using reply = count;
};
struct peek {
  static constexpr std::string_view name = "bench.peek";
  std::string of;
  static constexpr auto key = &peek::of;
  using reply = count;
};
struct fill {
  static constexpr std::string_view name = "bench.fill";
  std::string of, payload;
  static constexpr auto key = &fill::of;
  using reply = count;
};
struct job {
  static constexpr std::string_view name = "bench.job";
  std::string of;
  static constexpr auto key = &job::of;
  using reply = coppice::done;
};
struct large_job {
  static constexpr std::string_view name = "bench.large_job";
  std::string payload;
  using reply = coppice::done;
};

class counter : public coppice::durable<counter_state, increment, increment_once, peek, fill, job> {
 public:
  count on(const increment&) { return {++change().value}; }
  count on(const increment_once&) { return {++change().value}; }
  count on(const peek&) { return {state().value}; }
  count on(const fill& request) {
    change().payload = request.payload;
    return {state().value};
  }
  coppice::done on(const job&) {
    ++change().value;
    return {};
  }
};

struct backlog_progress {
  std::atomic<bool> released{false};
  std::atomic<std::uint64_t> consumed{0};
};

class backlog_consumer : public coppice::actor<large_job> {
 public:
  explicit backlog_consumer(backlog_progress* progress) : progress_(progress) {}

  coppice::task<coppice::done> on(const large_job&) {
    while (!progress_->released) {
      auto waiting = pause(10ms);
      co_await waiting;
    }
    ++progress_->consumed;
    co_return coppice::done{};
  }

 private:
  backlog_progress* progress_;
};

/// An HTTP request in progress. It is answered when the last ask that shares it has ended.
class operation {
 public:
  explicit operation(coppice::reply_slot<http::response> slot) : slot_(std::move(slot)) {}
  ~operation() {
    slot_.answer(error_.empty() ? http::response{.body = std::to_string(value)}
                                : http::refusal(503, error_));
  }
  operation(const operation&) = delete;
  operation& operator=(const operation&) = delete;

  /// Returns whether this and all earlier asks have succeeded.
  template <class T>
  bool check(const coppice::result<T>& reply) {
    if (!reply) error_ = reply.error().message();
    return error_.empty();
  }

  std::uint64_t value = 0;  ///< the body of the response

 private:
  coppice::reply_slot<http::response> slot_;
  std::string error_;
};

struct poll_backlog {};
struct poll_consumed {
  std::uint64_t expected;
  std::shared_ptr<operation> op;
};

class router : public coppice::actor<http::request, poll_backlog, poll_consumed> {
 public:
  router(coppice::ref<increment, increment_once, peek, fill> counters, coppice::ref<job> jobs,
         coppice::ref<large_job> large_jobs, backlog_progress* backlog)
      : counters_(std::move(counters)),
        jobs_(std::move(jobs)),
        large_jobs_(std::move(large_jobs)),
        backlog_(backlog) {}

  void on(const http::request& request, coppice::reply_slot<http::response> slot) {
    const auto slash = request.path.rfind('/');
    const std::string verb = request.path.substr(0, slash);
    const std::string argument = request.path.substr(slash + 1);
    const auto op = std::make_shared<operation>(std::move(slot));
    if (verb == "/increment") forward(counters_, increment{"small/" + argument}, op);
    else if (verb == "/once") forward_once("small/" + argument, request, op);
    else if (verb == "/enqueue") forward(jobs_, job{"queued/" + argument}, op);
    else if (verb == "/consumed") await_consumed(std::stoull(argument), op);
    else if (verb == "/loop") start_loops(std::stoull(argument), op);
    else if (verb == "/keys") activate_keys(std::stoull(argument), op);
    else if (verb == "/fill") fill_states(std::stoull(argument), op);
    else if (verb == "/backlog") start_backlog(std::stoull(argument), op);
    else op->check(coppice::result<count>{coppice::fail("unknown path " + request.path)});
  }

  void on(const poll_consumed& p) { await_consumed(p.expected, p.op); }
  void on(const poll_backlog&) {
    if (backlog_->consumed >= backlog_request_->value) backlog_request_.reset();
    else send_after("backlog", 10ms, poll_backlog{});
  }

 private:
  using shared_operation = std::shared_ptr<operation>;

  template <class Receiver, class Event>
  void forward(const Receiver& to, Event event, const shared_operation& op) {
    ask(to, std::move(event), deadline)
        .then([op](const coppice::result<typename Event::reply>& reply) { op->check(reply); });
  }

  void forward_once(std::string key, const http::request& request, const shared_operation& op) {
    const auto id = request.headers.find("idempotency-key");
    if (id == request.headers.end())
      op->check(coppice::result<count>{coppice::fail("no Idempotency-Key")});
    else forward(counters_, increment_once{std::move(key), id->second}, op);
  }

  /// Sums the queue's counters until they reach `expected`. It pauses, so as not to slow the queue.
  void await_consumed(std::uint64_t expected, const shared_operation& op) {
    op->value = 0;
    const auto pending = std::make_shared<unsigned>(workload::keys);
    for (unsigned key = 0; key < workload::keys; ++key)
      ask(counters_, peek{"queued/" + std::to_string(key)}, deadline)
          .then([this, expected, pending, op](const coppice::result<count>& reply) {
            if (!op->check(reply)) return;
            op->value += reply->value;
            if (--*pending == 0 && op->value < expected)
              send_after(20ms, poll_consumed{expected, op});
          });
  }

  void start_loops(std::uint64_t callers, const shared_operation& op) {
    loops_started_ = steady_clock::now();
    loop_replies_ = 0;
    for (std::uint64_t i = 0; i < callers; ++i) loop(op);
  }
  void loop(const shared_operation& op) {
    ask(counters_, increment{"small/" + std::to_string(random_() % keys_)}, deadline)
        .then([this, op](const coppice::result<count>& reply) {
          if (!op->check(reply)) return;
          ++loop_replies_;
          const std::chrono::duration<double> elapsed = steady_clock::now() - loops_started_;
          if (elapsed < workload::sample) return loop(op);
          op->value =
              static_cast<std::uint64_t>(static_cast<double>(loop_replies_) / elapsed.count());
        });
  }

  void activate_keys(std::uint64_t keys, const shared_operation& op) {
    keys_ = keys;
    for (unsigned i = 0; i < workload::callers; ++i) activate_next(op);
  }

  void activate_next(const shared_operation& op) {
    if (op->value == keys_) return;
    ask(counters_, increment{"small/" + std::to_string(op->value++)}, deadline)
        .then([this, op](const coppice::result<count>& reply) {
          if (op->check(reply)) activate_next(op);
        });
  }

  void fill_states(std::uint64_t left, const shared_operation& op) {
    if (left == 0) return;
    ask(counters_, fill{"large/" + std::to_string(left), large_payload()}, deadline)
        .then([this, left, op](const coppice::result<count>& reply) {
          if (op->check(reply)) fill_states(left - 1, op);
        });
  }

  void start_backlog(std::uint64_t messages, const shared_operation& op) {
    constexpr int producers = 16;
    backlog_unsent_ = messages;
    for (int i = 0; i < producers; ++i) extend_backlog(messages, op);
  }
  void extend_backlog(std::uint64_t messages, const shared_operation& op) {
    if (backlog_unsent_ == 0) return;
    --backlog_unsent_;
    ask(large_jobs_, large_job{large_payload()}, deadline)
        .then([this, messages, op](const coppice::result<coppice::done>& reply) {
          if (!op->check(reply)) return;
          if (++op->value < messages) return extend_backlog(messages, op);
          backlog_->released = true;
          backlog_request_ = op;
          send(self(), poll_backlog{});
        });
  }

  static std::string large_payload() { return std::string(workload::large_bytes, 'x'); }

  coppice::ref<increment, increment_once, peek, fill> counters_;
  coppice::ref<job> jobs_;
  coppice::ref<large_job> large_jobs_;
  backlog_progress* backlog_;
  shared_operation backlog_request_;
  std::uint64_t backlog_unsent_ = 0, loop_replies_ = 0, keys_ = workload::keys;
  steady_clock::time_point loops_started_;
  std::minstd_rand random_{workload::seed};
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"counters", "Durable counters and a queue behind HTTP."};
  http::listener_options listener;
  listener.deadline = 10min;
  service.option("--listen", listener.address, "the address of the HTTP listener");
  backlog_progress backlog;
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto counters = top.keyed<counter>("counters");
    const auto jobs = top.queue({.id = "jobs"}, coppice::ref<job>{counters});
    const auto large_jobs =
        top.queue({.id = "large_jobs", .attempt_timeout = 10min},
                  coppice::ref<large_job>{top.add<backlog_consumer>("consumer", &backlog)});
    top.add<http::listener>("listener", listener,
                            top.add<router>("router", counters, jobs, large_jobs, &backlog));
  });
}
