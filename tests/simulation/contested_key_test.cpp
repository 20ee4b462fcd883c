// SPDX-License-Identifier: BSD-3-Clause
// Two nodes serve one key, and the slower loses every version conflict.
#include "ledger.hpp"

#include <coppice/actors/retry.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <array>

namespace {

using namespace simulated_ledger;

enum class extra : std::uint8_t { nothing, commits_step, delivers };

struct append {
  static constexpr std::string_view name = "test.contested.append";
  std::string to;
  int number = 0;  ///< 0 only changes the record's version
  std::uint32_t takes_ms = 0;
  extra also = extra::nothing;
  static constexpr auto key = &append::to;
  using reply = done;
};
struct contested_state {
  std::vector<int> numbers;
  int writes = 0;
};

class contested_log : public durable<contested_state, append, read_all> {
 public:
  explicit contested_log(ref<append> backlog) : backlog_(std::move(backlog)) {}
  task<done> on(const append& request) {
    if (request.also == extra::commits_step) {
      ++change().writes;
      auto saved = commit(*this);
      co_await saved;
    }
    auto working = pause(std::chrono::milliseconds{request.takes_ms});
    co_await working;
    if (request.also == extra::delivers) deliver(*this, backlog_, append{"any"});
    ++change().writes;
    if (request.number != 0) change().numbers.push_back(request.number);
    co_return done{};
  }
  book on(const read_all&) { return {state().numbers}; }

 private:
  ref<append> backlog_;
};

struct stalled_consumer : actor<append> {
  result<done> on(const append&) { return retry_later("stalled"); }
};

/// beta owns the key "b", and is cut off from the other nodes but not from the store.
struct contest {
  static constexpr std::size_t owner = 1;

  explicit contest(std::uint64_t seed)
      : cluster{seed,
                {"alpha", "beta", "gamma"},
                [this](testing::simulated_node& node, children& tree) {
                  const auto backlog = tree.queue<append>({.id = "backlog", .capacity = 100},
                                                          tree.add<stalled_consumer>("stalled"));
                  logs[node.index()] = tree.keyed<contested_log>("logs", backlog);
                  queue_options options{.id = "jobs", .role = "jobs"};
                  options.retry.max_attempts = 1;
                  jobs[node.index()] = tree.queue<append>(options, ref<append>{logs[node.index()]});
                },
                {{"gamma", {"jobs"}}}} {
    for (const std::size_t other : {0U, 2U}) {
      cluster.run.cut(owner, other);
      cluster.run.cut(other, owner);
    }
    cluster.run.advance(2s);
  }
  contest(const contest&) = delete;
  contest& operator=(const contest&) = delete;
  ~contest() {
    logs = {};
    jobs = {};
  }

  template <class Event>
  testing::executor::question<Event> begin(std::size_t node, Event event) {
    return cluster.run[node].run().begin_ask(logs[node], std::move(event), 60s);
  }
  template <class Event>
  result<typename Event::reply> ask(std::size_t node, Event event) {
    auto asked = begin(node, std::move(event));
    REQUIRE(cluster.run.advance_until([&] { return asked.answered(); }, 5s));
    return asked.take();
  }
  void keep_owner_busy(std::chrono::milliseconds duration, std::uint32_t handler_ms = 50) {
    const auto end = cluster.run.now() + duration;
    while (cluster.run.now() < end) REQUIRE(ask(owner, append{"b", 0, handler_ms}));
  }
  std::vector<int> numbers() { return ask(0, read_all{"b"}).value().entries; }

  std::array<ref<append, read_all>, 3> logs;
  std::array<ref<append>, 3> jobs;
  ledger cluster;
};

}  // namespace

TEST_CASE("requests at a key's former host are not starved by its busy owner") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    contest test{seed};
    const extra also = seed % 2 == 0 ? extra::commits_step : extra::nothing;
    std::vector<testing::executor::question<append>> asked;
    for (int number = 1; number <= 6; ++number)
      asked.push_back(test.begin(number <= 3 ? 0 : 2, append{"b", number, 500, also}));
    test.keep_owner_busy(500ms);
    test.cluster.run.mend();
    test.keep_owner_busy(10s);

    for (auto& each : asked) {
      REQUIRE(each.answered());
      CHECK(each.take());
    }
    std::vector<int> by_sender = test.numbers();
    std::stable_partition(by_sender.begin(), by_sender.end(), [](int n) { return n <= 3; });
    CHECK(by_sender == std::vector{1, 2, 3, 4, 5, 6});
  }
}

TEST_CASE("a rerouted request fails at a full backlog, and does not block its key") {
  contest test{1};
  auto asked = test.begin(0, append{"b", 1, 1'000, extra::delivers});
  test.keep_owner_busy(1500ms);
  std::vector<testing::executor::question<append>> fillers;
  fillers.reserve(600);
  for (std::size_t i = 0; i < 600; ++i) {
    fillers.push_back(test.begin(i % 3, append{std::to_string(i), 0, 0, extra::delivers}));
    test.keep_owner_busy(1ms, 5);
  }
  test.cluster.run.mend();
  test.cluster.run.advance(3s);

  REQUIRE(asked.answered());
  const auto reply = asked.take();
  REQUIRE_FALSE(reply);
  CHECK(reply.error().code() == errc::limit);
  CHECK(test.numbers().empty());
}

TEST_CASE("a queued message that only loses conflicts uses no attempt") {
  contest test{1};
  auto queued = test.cluster.run[0].run().begin_ask(test.jobs[0], append{"b", 1, 1'000}, 10s);
  test.keep_owner_busy(700s, 200);  // longer than a delivery may wait to start
  REQUIRE(queued.take());
  REQUIRE(test.ask(contest::owner, read_all{"b"}).value().entries.empty());
  test.cluster.run.mend();
  test.cluster.run.advance(30s);
  CHECK(test.numbers() == std::vector{1});
}
