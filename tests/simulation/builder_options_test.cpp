// SPDX-License-Identifier: BSD-3-Clause
// The options of the builder, and the free functions and traits of durable actors and singletons.
#include <doctest/doctest.h>

#include <coppice/actors/testing/executor.hpp>
#include <coppice/coppice.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

using namespace std::chrono_literals;

namespace {

namespace http = coppice::http;
using coppice::children;

struct job {
  static constexpr std::string_view name = "names.job";
  std::string id;
  static constexpr auto key = &job::id;
  using reply = coppice::done;
};
struct hire {
  using reply = coppice::ref<job>;
};
struct open_branch {
  using reply = coppice::supervisor_ref;
};

class worker : public coppice::actor<job, hire> {
 public:
  worker() = default;
  explicit worker(const hire&) {}
  coppice::done on(const job&) { return {}; }
  coppice::ref<job> on(const hire&) { return self(); }
};

/// Refuses each job, and counts the attempts.
class refuser : public coppice::actor<job> {
 public:
  refuser(int* attempts, coppice::error why) : attempts_(attempts), why_(std::move(why)) {}
  coppice::result<coppice::done> on(const job&) {
    ++*attempts_;
    return why_;
  }

 private:
  int* attempts_;
  coppice::error why_;
};

struct counter {
  int value = 0;
};
/// Increments and commits, increments again, and fails after a second.
struct increment {
  std::string id;
  static constexpr auto key = &increment::id;
  using reply = counter;
};
struct stale_read {
  std::string id;
  static constexpr auto key = &stale_read::id;
  static constexpr bool allow_stale_read = true;
  using reply = counter;
};
struct fresh_read {
  std::string id;
  bool allow_stale_read = true;  // a field, and not the trait
  static constexpr auto key = &fresh_read::id;
  using reply = counter;
};

struct trait_is_false {
  static constexpr bool allow_stale_read = false;
};
struct trait_is_int {
  static constexpr int allow_stale_read = 1;
};
struct trait_is_variable {
  [[maybe_unused]] static inline bool allow_stale_read = true;
};
struct trait_is_function {
  static constexpr bool allow_stale_read() { return true; }
};

class stepper : public coppice::durable<counter, job, increment, stale_read, fresh_read> {
 public:
  coppice::task<counter> on(const increment&) {
    ++change().value;
    auto committed = commit(*this);
    co_await committed;
    ++change().value;
    auto paused = pause(1s);
    co_await paused;
    throw std::runtime_error{"after the commit"};
  }
  coppice::done on(const job&) {
    ++change().value;
    return {};
  }
  counter on(const stale_read&) { return state(); }
  counter on(const fresh_read&) { return state(); }
};

struct tokens {
  std::uint64_t value = 0;
};
struct get_tokens {
  static constexpr std::string_view name = "names.get_tokens";
  using reply = tokens;
};
class leader : public coppice::singleton_actor<get_tokens> {
 public:
  tokens on(const get_tokens&) { return {fencing_token(*this)}; }
};

struct one_node {
  one_node() { store.connect(run); }
  void start(children::builder build) {
    tree.emplace(run.system(), "top", std::move(build));
    run.run_until_idle();
  }

  coppice::testing::executor run;
  coppice::testing::memory_store store;
  std::optional<coppice::supervised_tree> tree;
};

/// Checks that the builder call fails with an error that contains `expected`.
void check_refused(std::string_view expected, const children::builder& call) {
  std::string message;
  one_node node;
  node.start([&](children& top) {
    try {
      call(top);
    } catch (const coppice::bad_result& e) {
      message = e.what();
    }
  });
  CHECK_MESSAGE(message.find(expected) != std::string::npos, expected, " is not in: ", message);
}

void no_children(children&) {}

}  // namespace

TEST_CASE("every builder call validates its options, and its error names the field") {
  const auto branch = [](children&, const open_branch&) {};
  constexpr std::string_view attempts = "`max_attempts` of 0";
  check_refused(attempts, [](children& top) {
    top.add<worker>({.id = "a", .backoff = {.max_attempts = 0}});
  });
  check_refused(attempts, [](children& top) {
    top.supervise({.id = "a", .backoff = {.max_attempts = 0}}, no_children);
  });
  check_refused(attempts, [](children& top) {
    top.supervise({.id = "a", .backoff = {.max_attempts = 0}}, [](children&) {});
  });
  check_refused(attempts, [](children& top) {
    top.subtree({.id = "a", .backoff = {.max_attempts = 0}}, no_children);
  });
  check_refused("`max_children` is 0", [](children& top) {
    top.dynamic<worker, hire>({.own = {.id = "a"}, .max_children = 0});
  });
  check_refused("`max_children` is 0", [&](children& top) {
    top.dynamic<open_branch>({.own = {.id = "a"}, .max_children = 0}, branch);
  });
  check_refused("`replicas` is 0",
                [](children& top) { top.replicas<worker>({.id = "a", .replicas = 0}); });
  check_refused("`initial_delay` of 0 ms", [](children& top) {
    top.replicas<worker>({.id = "a", .child = {.backoff = {.initial_delay = 0s}}});
  });
  check_refused("`passivate_after` is 1 ms",
                [](children& top) { top.keyed<stepper>({.id = "a", .passivate_after = 1ms}); });
  check_refused("`capacity` is 9",
                [](children& top) { top.keyed<stepper>({.id = "a", .inbox = {.capacity = 9}}); });
  check_refused("`max_replicas`",
                [](children& top) { top.singleton<leader>({.id = "a", .max_replicas = 2}); });
  check_refused("`capacity` is 9", [](children& top) {
    top.queue({.id = "a", .max_in_flight = 1, .capacity = 9, .attempt_timeout = 2s},
              coppice::ref<job>{});
  });
  check_refused("`time_to_live` is 1 ms", [](children& top) {
    top.queue<job>({.id = "a", .time_to_live = 1ms}, top.add<worker>("w"));
  });
  check_refused("`attempt_timeout` is 1 ms", [](children& top) {
    top.topic<job>({.id = "a", .inbox = {.attempt_timeout = 1ms}});
  });
  check_refused("`max_in_flight` is 0", [](children& top) {
    top.subscribe({.id = "a", .max_in_flight = 0}, top.topic<job>("t"), coppice::ref<job>{});
  });
  check_refused("`max_delay` of 1 ms", [](children& top) {
    top.guard({.id = "a", .retry = {.max_delay = 1ms}}, top.add<worker>("w"));
  });
  check_refused(attempts, [](children& top) {
    top.guard({.id = "a", .breaker = {.max_attempts = 0}}, top.add<worker>("w"),
              [](const coppice::done&) { return false; });
  });

  CHECK(coppice::start_child<worker>({.backoff = {.max_attempts = 7}}).spec.backoff.max_attempts ==
        7);
  CHECK(coppice::start_supervisor({.backoff = {.max_attempts = 7}}, no_children)
            .spec.backoff.max_attempts == 7);
}

TEST_CASE_FIXTURE(one_node,
                  "`max_attempts` includes the first attempt of a queue, and not that of a guard") {
  int by_queue = 0, by_guard = 0;
  coppice::ref<job> queue, guard;
  start([&](children& top) {
    queue = top.queue({.id = "queue", .retry = {.max_attempts = 3}},
                      top.add<refuser>("failing", &by_queue, coppice::fail("never")));
    guard = top.guard({.id = "guard", .retry = {.max_attempts = 3}},
                      top.add<refuser>("busy", &by_guard, coppice::retry_later("busy")));
  });
  CHECK(run.ask(queue, job{"x"}));
  auto asked = run.begin_ask(guard, job{"x"}, 1min);
  run.advance(30s);
  CHECK(by_queue == 3);
  CHECK(by_guard == 4);
  REQUIRE(asked.answered());
  CHECK(asked.take().error().code() == coppice::errc::later);
}

TEST_CASE_FIXTURE(one_node, "`commit` keeps the changes so far when the handler then fails") {
  coppice::keyed_ref<stepper> steppers;
  start([&](children& top) { steppers = top.keyed<stepper>("steppers"); });
  auto failed = run.begin_ask(steppers, increment{"a"}, 1min);
  run.advance(10s);
  REQUIRE(failed.answered());
  CHECK(failed.take().error().code() == coppice::errc::crashed);
  CHECK(run.ask(steppers, fresh_read{"a"}).value().value == 1);
}

TEST_CASE_FIXTURE(one_node, "`allow_stale_read` reads the committed state while a commit waits") {
  coppice::keyed_ref<stepper> steppers;
  start([&](children& top) { steppers = top.keyed<stepper>("steppers"); });
  CHECK(run.ask(steppers, job{"a"}));
  store.outage(true);
  run.send(steppers, job{"a"});
  auto stale = run.begin_ask(steppers, stale_read{"a"}, 1min);
  auto fresh = run.begin_ask(steppers, fresh_read{"a"}, 1min);
  run.advance(1s);
  REQUIRE(stale.answered());
  CHECK(stale.take().value().value == 1);
  CHECK_FALSE(fresh.answered());
}

TEST_CASE("`allow_stale_read` is a trait only as a static constant of type bool") {
  CHECK(coppice::detail::allows_stale_read<stale_read>());
  CHECK_FALSE(coppice::detail::allows_stale_read<fresh_read>());
  CHECK_FALSE(coppice::detail::allows_stale_read<trait_is_false>());
  CHECK_FALSE(coppice::detail::allows_stale_read<trait_is_int>());
  CHECK_FALSE(coppice::detail::allows_stale_read<trait_is_variable>());
  CHECK_FALSE(coppice::detail::allows_stale_read<trait_is_function>());
}

TEST_CASE_FIXTURE(one_node, "a singleton has a positive `fencing_token`") {
  coppice::singleton_ref<leader> current;
  start([&](children& top) { current = top.singleton<leader>("leader"); });
  CHECK(run.ask(current, get_tokens{}).value().value > 0);
}

TEST_CASE_FIXTURE(one_node, "`http::listener` starts from `listener_options`") {
  start([](children& top) {
    top.add<http::listener>("listener",
                            http::listener_options{.address = "127.0.0.1:0", .max_in_flight = 0},
                            coppice::ref<http::request>{});
  });
  CHECK(tree->ended().value().text().find("`max_in_flight` is 0") != std::string::npos);
}
