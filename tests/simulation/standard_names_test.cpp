// SPDX-License-Identifier: BSD-3-Clause
// Each standard name of the public API behaves as the released name that it replaces.
#include <doctest/doctest.h>

#include <coppice/actors/detail/field_names.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/coppice.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

using namespace std::chrono_literals;

namespace {

namespace http = coppice::http;
using coppice::children;

template <class T>
constexpr bool is_compared_by_field = std::is_class_v<T> && std::is_aggregate_v<T>;

/// The number of fields that differ, including those of nested structs.
template <class T>
std::size_t differences(const T& a, const T& b) {
  if constexpr (is_compared_by_field<T>)
    return [&]<std::size_t... I>(std::index_sequence<I...>) {
      return (differences(coppice::detail::field_at<I>(a), coppice::detail::field_at<I>(b)) + ...);
    }(std::make_index_sequence<coppice::detail::field_count<T>>{});
  else return a == b ? 0 : 1;
}

/// `options` must set every field to another value than its default. A field of `Spec` that the
/// conversion does not set then keeps its default, and is reported.
template <class Spec, class Options>
void check_conversion(const Options& options, const Spec& expected) {
  static_assert(coppice::detail::field_count<Spec> == coppice::detail::field_count<Options>);
  const Spec defaults{}, converted = options, converted_defaults = Options{};
  CHECK(differences(converted_defaults, defaults) == 0);
  CHECK(differences(converted, expected) == 0);
  std::string unconverted;
  [&]<std::size_t... I>(std::index_sequence<I...>) {
    using coppice::detail::field_at;
    ((unconverted += differences(field_at<I>(converted), field_at<I>(defaults)) == 0
                         ? coppice::detail::field_name<I, Spec>()
                         : ""),
     ...);
  }(std::make_index_sequence<coppice::detail::field_count<Spec>>{});
  CHECK(unconverted == "");
}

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
  std::uint64_t standard = 0, released = 0;
};
struct get_tokens {
  static constexpr std::string_view name = "names.get_tokens";
  using reply = tokens;
};
class leader : public coppice::singleton_actor<get_tokens> {
 public:
  tokens on(const get_tokens&) { return {fencing_token(*this), term()}; }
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

TEST_CASE("options have the defaults of their specs, and convert every field") {
  check_conversion<coppice::backoff, coppice::retry_options>(
      {.initial_delay = 1ms, .max_delay = 2ms, .max_attempts = 3},
      {.first = 1ms, .most = 2ms, .tries = 3});
  check_conversion<coppice::queue_spec, coppice::queue_options>({.id = "a",
                                                                 .role = "b",
                                                                 .retry = {.max_attempts = 1},
                                                                 .max_in_flight = 2,
                                                                 .capacity = 3,
                                                                 .attempt_timeout = 4s,
                                                                 .time_to_live = 5s,
                                                                 .report_after = 6s},
                                                                {.id = "a",
                                                                 .role = "b",
                                                                 .retry = {.tries = 1},
                                                                 .each = 4s,
                                                                 .life = 5s,
                                                                 .in_hand = 2,
                                                                 .most = 3,
                                                                 .report_after = 6s});
  check_conversion<coppice::inbox_spec, coppice::inbox_options>(
      {.retry = {.max_attempts = 1},
       .max_in_flight = 2,
       .capacity = 3,
       .attempt_timeout = 4s,
       .report_after = 6s},
      {.retry = {.tries = 1}, .each = 4s, .in_hand = 2, .most = 3, .report_after = 6s});
  check_conversion<coppice::group_spec, coppice::group_options>({.id = "a",
                                                                 .role = "b",
                                                                 .replicas = 2,
                                                                 .max_in_flight = 3,
                                                                 .child = {.capacity = 4},
                                                                 .passivate_after = 5s,
                                                                 .capacity = 6,
                                                                 .max_wait = 7s,
                                                                 .max_replicas = 8,
                                                                 .inbox = {.capacity = 9},
                                                                 .idempotency_ttl = 10s,
                                                                 .rank = 11},
                                                                {.id = "a",
                                                                 .role = "b",
                                                                 .copies = 2,
                                                                 .in_hand = 3,
                                                                 .child = {.capacity = 4},
                                                                 .idle = 5s,
                                                                 .most = 6,
                                                                 .max_wait = 7s,
                                                                 .max_copies = 8,
                                                                 .inbox = {.most = 9},
                                                                 .idempotency_ttl = 10s,
                                                                 .rank = 11});
  check_conversion<coppice::guard_spec, coppice::guard_options>({.id = "a",
                                                                 .retry = {.max_attempts = 1},
                                                                 .attempt_timeout = 2s,
                                                                 .breaker = coppice::no_backoff,
                                                                 .max_in_flight = 3,
                                                                 .per_second = 4,
                                                                 .max_wait = 5s},
                                                                {.id = "a",
                                                                 .retry = {.tries = 1},
                                                                 .each = 2s,
                                                                 .breaker = coppice::no_backoff,
                                                                 .in_hand = 3,
                                                                 .per_second = 4,
                                                                 .max_wait = 5s});
  check_conversion<coppice::dynamic_spec, coppice::dynamic_options>(
      {.own = {.id = "a"}, .child = {.capacity = 1}, .supervisor = coppice::otp, .max_children = 2},
      {.own = {.id = "a"}, .child = {.capacity = 1}, .supervisor = coppice::otp, .most = 2});
  check_conversion<http::door_options, http::listener_options>({.address = "a",
                                                                .connections = 1,
                                                                .max_in_flight = 2,
                                                                .body_bytes = 3,
                                                                .deadline = 4s,
                                                                .max_wait = 5s,
                                                                .tls_certificate = "b",
                                                                .tls_key = "c",
                                                                .idle_timeout = 7s,
                                                                .stall_timeout = 8s,
                                                                .stream_bytes = 9},
                                                               {.address = "a",
                                                                .connections = 1,
                                                                .in_hand = 2,
                                                                .body_bytes = 3,
                                                                .deadline = 4s,
                                                                .max_wait = 5s,
                                                                .tls_certificate = "b",
                                                                .tls_key = "c",
                                                                .idle_timeout = 7s,
                                                                .stall_timeout = 8s,
                                                                .stream_bytes = 9});
  const auto changed = []<class Child>(Child) {
    return Child{.id = "a",
                 .restart = coppice::transient,
                 .shutdown = 1s,
                 .start_deadline = 2s,
                 .capacity = 3,
                 .overflow = coppice::overflow::drop_oldest,
                 .keep_mailbox = false,
                 .reject_while_restarting = true,
                 .own_thread = true,
                 .significant = true,
                 .kind = coppice::child_kind::supervisor,
                 .mailbox_bytes = 4,
                 .backoff = {},
                 .park = true};
  };
  check_conversion(changed(coppice::child_options{}), changed(coppice::child_spec{}));

  CHECK(coppice::child_options{}.backoff == coppice::no_backoff);
  CHECK(coppice::retry_options{} != coppice::no_backoff);
}

TEST_CASE("every builder call passes the standard fields on, and its error names both") {
  const auto branch = [](children&, const open_branch&) {};
  constexpr std::string_view attempts = "`max_attempts` (`tries`) of 0";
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
  check_refused("`max_children` (`most`) is 0", [](children& top) {
    top.dynamic<worker, hire>({.own = {.id = "a"}, .max_children = 0});
  });
  check_refused("`max_children` (`most`) is 0", [&](children& top) {
    top.dynamic<open_branch>({.own = {.id = "a"}, .max_children = 0}, branch);
  });
  check_refused("`replicas` (`copies`) is 0",
                [](children& top) { top.replicas<worker>({.id = "a", .replicas = 0}); });
  check_refused("`initial_delay` (`first`) of 0 ms", [](children& top) {
    top.replicas<worker>({.id = "a", .child = {.backoff = {.initial_delay = 0s}}});
  });
  check_refused("`passivate_after` (`idle`) is 1 ms",
                [](children& top) { top.keyed<stepper>({.id = "a", .passivate_after = 1ms}); });
  check_refused("`capacity` (`most`) is 9",
                [](children& top) { top.keyed<stepper>({.id = "a", .inbox = {.capacity = 9}}); });
  check_refused("`max_replicas` (`max_copies`)",
                [](children& top) { top.singleton<leader>({.id = "a", .max_replicas = 2}); });
  check_refused("`max_replicas` (`max_copies`)",
                [](children& top) { top.single<leader>({.id = "a", .max_replicas = 2}); });
  check_refused("`capacity` (`most`) is 9", [](children& top) {
    top.queue({.id = "a", .max_in_flight = 1, .capacity = 9, .attempt_timeout = 2s},
              coppice::ref<job>{});
  });
  check_refused("`time_to_live` (`life`) is 1 ms", [](children& top) {
    top.queue<job>({.id = "a", .time_to_live = 1ms}, top.add<worker>("w"));
  });
  check_refused("`attempt_timeout` (`each`) is 1 ms", [](children& top) {
    top.topic<job>({.id = "a", .inbox = {.attempt_timeout = 1ms}});
  });
  check_refused("`max_in_flight` (`in_hand`) is 0", [](children& top) {
    top.subscribe({.id = "a", .max_in_flight = 0}, top.topic<job>("t"), coppice::ref<job>{});
  });
  check_refused("`max_delay` (`most`) of 1 ms", [](children& top) {
    top.guard({.id = "a", .retry = {.max_delay = 1ms}}, top.add<worker>("w"));
  });
  check_refused(attempts, [](children& top) {
    top.guard({.id = "a", .breaker = {.max_attempts = 0}}, top.add<worker>("w"),
              [](const coppice::done&) { return false; });
  });

  CHECK(coppice::start_child<worker>({.backoff = {.max_attempts = 7}}).spec.backoff.tries == 7);
  CHECK(
      coppice::start_supervisor({.backoff = {.max_attempts = 7}}, no_children).spec.backoff.tries ==
      7);
}

TEST_CASE_FIXTURE(one_node, "a list that fits both a spec and its options is not ambiguous") {
  check_refused("has no id", [](children& top) { top.replicas<worker>({}); });
  check_refused("has no id", [](children& top) {
    top.guard({}, top.add<worker>("w"), [](const coppice::done&) { return false; });
  });
  coppice::ref<job> last;
  start([&](children& top) {
    const auto one = top.add<worker>({.id = "a", .backoff = {}});
    top.supervise({.id = "b"}, no_children);
    top.supervise({.id = "c"}, [](children&) {});
    top.subtree({.id = "d"}, no_children);
    top.dynamic<worker, hire>({.own = {.id = "e"}});
    top.dynamic<open_branch>({.own = {.id = "f"}}, [](children&, const open_branch&) {});
    top.replicas<worker>({.id = "g", .child = {.backoff = coppice::no_backoff}});
    top.keyed<stepper>({.id = "h", .inbox = {}});
    top.single<leader>({.id = "i"});
    top.singleton<leader>({.id = "j"});
    top.queue({.id = "k", .retry = {1s, 2s, 3}}, coppice::ref<job>{one});
    top.queue<job>({.id = "l"}, one);
    top.subscribe({.id = "m"}, top.topic<job>({.id = "n"}), one);
    top.guard({.id = "o", .retry = coppice::retry_options{}}, one);
    const coppice::guard_options named{.id = "p"};
    last = top.guard(named, one);
  });
  CHECK(run.ask(last, job{"x"}));
  CHECK(coppice::start_child<worker>({.id = "q"}).spec.id == "q");
  CHECK(coppice::start_supervisor({.id = "r"}, no_children).spec.id == "r");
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
  CHECK(coppice::retry_later("busy").message() == coppice::not_now("busy").message());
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

TEST_CASE_FIXTURE(one_node, "`fencing_token` is the term of a singleton") {
  coppice::singleton_ref<leader> current;
  start([&](children& top) { current = top.singleton<leader>("leader"); });
  const tokens got = run.ask(current, get_tokens{}).value();
  CHECK(got.standard > 0);
  CHECK(got.standard == got.released);
}

TEST_CASE_FIXTURE(one_node, "`http::listener` starts from `listener_options`") {
  static_assert(std::is_same_v<http::listener, http::door>);
  static_assert(std::is_same_v<http::get_listener_state::reply, http::listener_state>);
  start([](children& top) {
    top.add<http::listener>("listener",
                            http::listener_options{.address = "127.0.0.1:0", .max_in_flight = 0},
                            coppice::ref<http::request>{});
  });
  CHECK(tree->ended().value().text().find("`max_in_flight` (`in_hand`) is 0") != std::string::npos);
}
