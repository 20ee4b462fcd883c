// SPDX-License-Identifier: BSD-3-Clause
// A node's older process keeps running. Its peers refuse it, so it serves every queue partition.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>

#include <doctest/doctest.h>

#include <array>
#include <numeric>

namespace {

using namespace coppice;
using namespace std::chrono_literals;

struct history {
  std::vector<int> numbers;
};
struct add_number {
  static constexpr std::string_view name = "test.replaced.add";
  std::string to;
  int number = 0;
  std::string reads{};  ///< a key that the handler asks first
  bool records_failure = false;
  std::string fails_with{};
  static constexpr auto key = &add_number::to;
  using reply = done;
};
struct get_history {
  static constexpr std::string_view name = "test.replaced.get";
  std::string of;
  static constexpr auto key = &get_history::of;
  using reply = history;
};

struct slow_recorder : durable<history, add_number, get_history> {
  explicit slow_recorder(const ref<add_number, get_history>* own_group) : group(own_group) {}
  task<result<done>> on(const add_number& request) {
    if (!request.fails_with.empty()) co_return error{errc::disconnected, request.fails_with};
    if (!request.reads.empty()) {
      auto asked = ask(*group, get_history{request.reads}, 5s);
      const auto reply = co_await asked;
      if (!reply && request.records_failure) {
        change().numbers.push_back(-1);
        auto recorded = commit(*this);
        co_await recorded;
      }
      if (!reply) co_return reply.error();
    }
    auto working = pause(200ms);
    co_await working;
    change().numbers.push_back(request.number);
    co_return done{};
  }
  history on(const get_history&) { return state(); }

  const ref<add_number, get_history>* group;
};

struct overlap {
  static constexpr std::size_t peer = 0, older = 1, newer = 2;

  explicit overlap(std::uint64_t seed, std::uint32_t attempts = 1)
      : max_attempts(attempts),
        store{{.seed = seed, .max_latency = 2ms, .lose_one_reply_in = 50}},
        run{{.seed = seed,
             .nodes = {"alpha", "beta"},
             .on_start = [this](testing::simulated_node& node) { boot(node); },
             .on_end = [this](testing::simulated_node& node) { processes[node.index()].reset(); },
             .duplicates = {"beta"}}} {
    run.start();
    run.advance(2s);
    run.start(newer);
    run.advance(20s);
  }

  void boot(testing::simulated_node& node) {
    store.connect(node);
    process& own = *(processes[node.index()] = std::make_unique<process>());
    supervised_tree& tree = own.tree.emplace(node.system(), "service", [&](children& top) {
      own.recorders = top.keyed<slow_recorder>("recorders", &own.recorders);
      queue_options options{.id = "jobs"};
      options.retry.max_attempts = max_attempts;
      own.jobs = top.queue<add_number>(options, ref<add_number>{own.recorders});
    });
    node.run().run_until_idle();
    node.plant(tree.root());
  }

  template <class Ref, class Event>
  typename Event::reply ask(std::size_t from, const Ref& to, Event event) {
    auto asked = run[from].run().begin_ask(to, std::move(event), 60s);
    REQUIRE(run.advance_until([&] { return asked.answered(); }, 61s));
    return asked.take().value();
  }
  void use_from_newer(const std::string& key) {
    ask(newer, processes[newer]->recorders, add_number{key, 0});
  }
  void enqueue(std::size_t from, const std::string& key, int number) {
    ask(from, processes[from]->jobs, add_number{key, number});
  }
  std::vector<int> numbers(const std::string& key) {
    return ask(peer, processes[peer]->recorders, get_history{key}).numbers;
  }

  struct process {
    std::optional<supervised_tree> tree;
    ref<add_number, get_history> recorders;
    ref<add_number> jobs;
  };
  std::uint32_t max_attempts;
  testing::memory_store store;
  std::array<std::unique_ptr<process>, 3> processes;
  testing::simulation run;
};

std::vector<int> up_to(int last) {
  std::vector<int> all(static_cast<std::size_t>(last) + 1);
  std::iota(all.begin(), all.end(), 0);
  return all;
}

}  // namespace

TEST_CASE("queued messages take effect once and in order while a replaced process runs") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    overlap test{seed};
    const std::string key = std::to_string(seed);
    test.use_from_newer(key);
    for (int number = 1; number <= 150; ++number) test.enqueue(overlap::peer, key, number);
    test.run.advance(90s);
    CHECK(test.numbers(key) == up_to(150));
  }
}

TEST_CASE("a handler's refused request in a replaced process uses no attempt") {
  overlap test{1, 2};
  test.use_from_newer("asked");
  for (int number = 0; number <= 150; ++number)
    test.ask(overlap::peer, test.processes[overlap::peer]->jobs, add_number{"a", number, "asked"});
  test.run.advance(90s);
  CHECK(test.numbers("a") == up_to(150));
}

TEST_CASE("the owner delivers what a replaced process has enqueued") {
  overlap test{1};
  test.use_from_newer("a");
  for (int number = 1; number <= 20; ++number) test.enqueue(overlap::older, "a", number);
  test.run.advance(25s);
  CHECK(test.numbers("a") == up_to(20));
}

TEST_CASE("a replaced process that rejoins its cluster adds no attempts or backoff") {
  constexpr int keys = 20;
  overlap test{1};
  for (int key = 0; key < keys; ++key) test.use_from_newer(std::to_string(key));
  test.run.end(overlap::newer, testing::crash::killed);
  test.run.advance(20s);
  for (int key = 0; key < keys; ++key) test.enqueue(overlap::peer, std::to_string(key), 1);
  test.run.advance(300s);
  test.run.shut_down(overlap::older);
  test.run.advance(10s);
  CHECK_FALSE(test.run[overlap::older].running());
  for (int key = 0; key < keys; ++key) CHECK(test.numbers(std::to_string(key)) == up_to(1));
}

TEST_CASE("max_attempts limits a handler's refused requests once no process competes") {
  constexpr int keys = 20;
  overlap test{1, 2};
  test.store.lose_one_reply_in(0);  // a lost reply to `commit` would repeat a run
  test.use_from_newer("asked");
  test.run.end(overlap::newer, testing::crash::killed);
  test.run.advance(200s);
  for (int key = 0; key < keys; ++key)
    test.ask(overlap::peer, test.processes[overlap::peer]->jobs,
             add_number{std::to_string(key), 1, "asked", true});
  test.run.advance(100s);
  for (int key = 0; key < keys; ++key) {
    const std::vector<int> runs = test.numbers(std::to_string(key));
    CHECK((runs == std::vector{1} || runs == std::vector{-1, -1}));
  }
}

TEST_CASE("the newer process counts a stored refusal of the older one as a failure") {
  constexpr int keys = 20;
  overlap test{1, 2};
  test.use_from_newer("asked");
  auto asked = test.run[overlap::older].run().begin_ask(test.processes[overlap::older]->recorders,
                                                        get_history{"asked"}, 5s);
  REQUIRE(test.run.advance_until([&] { return asked.answered(); }, 5s));
  const auto refusal = asked.take();
  REQUIRE_FALSE(refusal);
  for (int key = 0; key < keys; ++key) {
    test.ask(overlap::peer, test.processes[overlap::peer]->jobs,
             add_number{.to = std::to_string(key), .fails_with = refusal.error().message()});
    test.enqueue(overlap::peer, std::to_string(key), 1);
  }
  test.run.advance(40s);
  for (int key = 0; key < keys; ++key) CHECK(test.numbers(std::to_string(key)) == std::vector{1});
}
