// SPDX-License-Identifier: BSD-3-Clause
// How a plain key moves: what its old actor finishes, and what becomes of the messages that wait.
#include "placed_groups.hpp"

using namespace placed_groups;

namespace {

constexpr int sender = 7;

struct kept_request {
  static constexpr std::string_view name = "test.kept_request";
  std::string id;
  int polls = 0;  ///< before the answer
  static constexpr auto key = &kept_request::id;
  using reply = receipt;
};
struct blocking_job {
  static constexpr std::string_view name = "test.blocking_job";
  std::string id;
  static constexpr auto key = &blocking_job::id;
};
class slot_keeper : public actor<kept_request, blocking_job> {
 public:
  slot_keeper(ref<slow_answer> source, std::uint32_t node)
      : source_(std::move(source)), node_(node) {}
  void on(const kept_request& x, reply_slot<receipt> slot) { poll(x.polls, std::move(slot)); }
  task<> on(const blocking_job&) {
    auto working = pause(1s);
    co_await working;
  }

 private:
  void poll(int left, reply_slot<receipt> slot) {
    if (left == 0) return slot.answer(receipt{.node = node_});
    ask(source_, slow_answer{}, 30s)
        .then([this, left, kept = std::move(slot)](const result<done>&) mutable {
          poll(left - 1, std::move(kept));
        });
  }

  const ref<slow_answer> source_;
  const std::uint32_t node_;
};

class cluster_with_keepers : public cluster_of_groups {
 public:
  cluster_with_keepers()
      : cluster_of_groups{{.add = [this](testing::simulated_node& n, children& top) {
          const ref<slow_answer> source = top.add<slow_source>("polled");
          const ref<kept_request, blocking_job> group =
              top.keyed<slot_keeper>(group_options{.id = "keepers", .role = "host"}, source,
                                     static_cast<std::uint32_t>(n.index()));
          if (n.index() == 0) keepers_ = group;
        }}} {}
  auto keep(const kept_request& x, millis deadline) {
    return run[0].run().begin_ask(keepers_, x, deadline);
  }
  void block(const std::string& key) { run[0].run().send(keepers_, blocking_job{key}); }

 private:
  ref<kept_request, blocking_job> keepers_;
};

class slow_stopper : public actor<> {
 public:
  task<> stopping(const exit_reason&) {
    auto saving = pause(10s);
    co_await saving;
  }
};

}  // namespace

TEST_CASE("a node that starts during another one's long stop reaches all groups at once") {
  const auto add = [](testing::simulated_node& n, children& top) {
    if (n.index() == 1) top.add<slow_stopper>({.id = "slow", .shutdown = 12s});
  };
  cluster_of_groups c{{.add = add}};
  c.start();
  c.run.shut_down(1);
  c.run.shut_down(0);
  c.run.advance(1s);
  c.run.start(0);
  c.run.advance(1s);
  for (const kind of : all_kinds) CHECK(c.ask(0, of, {"x"}, 1s));
  CHECK(c.run[1].running());
}

TEST_CASE("a group counts the keys that are too busy to move, and names three of them") {
  cluster_of_groups c{{}};
  c.start();
  for (const std::string& key : c.keys_on(1, plain_keys, 5))
    REQUIRE(c.ask(0, plain_keys, {.id = key, .then = habit::polls}));
  c.drain(1);
  c.run.advance(1s);
  auto asked = c.run[1].run().begin_ask(
      detail_ref::make<detail::group_ref>(detail_ref::get(c.refs[1][plain_keys])),
      detail::get_group_state{});
  c.run.advance(100ms);
  const detail::group_state state = asked.take().value();
  CHECK(state.staying == 5);
  REQUIRE(state.staying_examples.size() == 3);
  CHECK(state.staying_examples[0].ends_with("' is in a handler, or waits for a reply"));
}

TEST_CASE("a moving key finishes its job and its `stopping` before its successor starts") {
  cluster_of_groups c{{.nodes = 5, .optional = {4}, .stopping = 500ms}};
  c.start();
  c.run.start(4);
  c.run.advance(1s);
  const auto keys = c.keys_on(4, plain_keys, 2);
  c.run.shut_down(4);
  c.run.advance(3s);
  const outcome& long_job = c.begin(0, plain_keys, {.id = keys[0], .takes_ms = 20'000});
  c.run.advance(100ms);
  c.run.start(4);
  c.run.advance(1s);
  const outcome& later = c.begin(0, plain_keys, {keys[0]});
  CHECK(c.ask(0, plain_keys, {keys[1]}, 100ms).value().node == 4);
  CHECK(c.await(long_job).value().node != 4);
  CHECK(c.await(later).value().node != 4);
  c.run.advance(100ms);
  CHECK(c.host_of(plain_keys, keys[0]) == 4);
  CHECK_FALSE(c.has_overlap(plain_keys));
}

TEST_CASE("a key that is never idle stays and serves, and moves when its node stops") {
  for (const habit then : {habit::polls, habit::polls_in_handler, habit::chats}) {
    CAPTURE(then);
    cluster_of_groups c{{}};
    c.start();
    const auto keys = c.keys_on(3, plain_keys, 6);
    for (std::size_t i = 0; i < keys.size(); ++i)
      REQUIRE(c.ask(0, plain_keys, {.id = keys[i], .then = then, .partner = keys[i ^ 1U]}));
    c.drain(3);
    c.run.advance(1min);
    for (const std::string& key : keys)
      for (std::size_t from = 0; from < 4; ++from) CHECK(c.ask(from, plain_keys, {key}, 5s));
    CHECK(c.failed_chats == 0);
    CHECK(c.host_of(plain_keys, keys[0]) == 3);
    c.run.shut_down(3);
    REQUIRE(c.run.advance_until([&c] { return !c.run[3].running(); }, 25s));
    for (const std::string& key : keys) CHECK(c.host_of(plain_keys, key) != 3);
    CHECK_FALSE(c.has_overlap(plain_keys));
  }
}

TEST_CASE("a moving key is called back by an actor on another node") {
  cluster_of_groups c{{}};
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0], partner = c.keys_on(2, plain_keys, 1)[0];
  REQUIRE(c.ask(0, plain_keys, {.id = key, .then = habit::relays, .partner = partner}));
  c.drain(1);
  c.run.advance(1s);
  CHECK(c.ask(0, plain_keys, {key}, 100ms).value().node != 1);
  CHECK(c.failed_chats == 0);
  CHECK_FALSE(c.has_overlap(plain_keys));
}

TEST_CASE("a request in a reply slot delays a move until it is answered, and no longer") {
  cluster_with_keepers c;
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  auto slow = c.keep({key, 12}, 300s);
  c.run.advance(100ms);
  c.drain(1);
  c.run.advance(14s);
  REQUIRE(slow.answered());
  CHECK(slow.take().value().node == 1);
  auto later = c.keep({key}, 200ms);
  c.run.advance(300ms);
  CHECK(later.take().value().node != 1);
}

TEST_CASE("a key and a singleton can call each other in `stopping`") {
  cluster_of_groups c{{}};
  c.start();
  const std::uint32_t host = c.host_of(plain_singleton);
  c.called_key = c.keys_on(host, plain_keys, 1)[0];
  c.calls_in_stopping = {{plain_keys, true}, {plain_singleton, true}};
  c.run.shut_down(host);
  c.run.advance(2s);
  CHECK_FALSE(c.run[host].running());
  CHECK(c.failed_chats == 0);
}

TEST_CASE("a key has one instance when its node is undrained and drained again during its stop") {
  cluster_of_groups c{{.stopping = 500ms}};
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  for (const bool is_drained : {true, false, true}) {
    c.drain(1, is_drained);
    c.run.advance(100ms);
    c.send(0, plain_keys, {key, sender, 0, 1'000});
  }
  c.run.advance(5s);
  CHECK(c.handled(sender).size() == 3);
  CHECK_FALSE(c.has_overlap(plain_keys));
}

TEST_CASE("a key has one instance when all its hosts are drained") {
  cluster_of_groups c{{}};
  c.start();
  const auto use_all = [&c](const std::string& prefix) {
    for (int i = 0; i < 6; ++i)
      for (const std::size_t from : {1U, 2U, 3U})
        CHECK(c.ask(from, plain_keys, {prefix + std::to_string(i)}));
  };
  for (const std::size_t node : {1U, 2U, 3U}) {
    c.drain(node);
    use_all("old");
  }
  use_all("new");
  c.drain(2, false);
  use_all("new");
  CHECK_FALSE(c.has_overlap(plain_keys));
}

TEST_CASE("a stopping sender gives its waiting messages to the key's old actor") {
  cluster_of_groups c{{}};
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  c.send(0, plain_keys, {key, sender, 0, 4'000});
  c.drain(1);
  c.run.advance(100ms);
  c.send(0, plain_keys, {key, sender, 1});
  c.run.shut_down(0);
  c.run.advance(500ms);
  CHECK_FALSE(c.run[0].running());
  c.run.advance(5s);
  CHECK(c.handled(sender) == numbers_below(2));
  CHECK_FALSE(c.has_overlap(plain_keys));
}

TEST_CASE("a key serves others for as long as a request in a reply slot delays its move") {
  cluster_with_keepers c;
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  auto slow = c.keep({key, 15}, 300s);
  c.run.advance(100ms);
  c.drain(1);
  // There is always one of these open. They delay the move only until they are answered.
  std::vector<decltype(slow)> others;
  for (int i = 0; i < 40; ++i, c.run.advance(500ms)) others.push_back(c.keep({key, 2}, 5s));
  c.run.advance(3s);
  CHECK(slow.take().value().node == 1);
  CHECK(others.back().take().value().node != 1);
  others.pop_back();
  for (auto& each : others) CHECK(each.take());
}

TEST_CASE(
    "a request that a busy old actor has refused does not wait for its sender's earlier one") {
  cluster_with_keepers c;
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  auto slow = c.keep({key, 10}, 300s);
  c.block(key);
  c.run.advance(10ms);
  c.drain(1);
  c.run.advance(10ms);
  auto call_back = c.keep({key}, 3s);
  c.run.advance(4s);
  CHECK(call_back.take());
}

TEST_CASE("a stopping node takes no request for a moving key just before its drain ends") {
  cluster_with_keepers c;
  c.start();
  const std::string key = c.keys_on(1, plain_keys, 1)[0];
  auto endless = c.keep({key, 100}, 300s);
  c.run.advance(100ms);
  c.run.shut_down(1, 12s);
  std::vector<decltype(endless)> others;
  for (int i = 0; i < 60; ++i, c.run.advance(200ms)) others.push_back(c.keep({key, 1}, 20s));
  c.run.advance(20s);
  for (auto& each : others) CHECK(each.take());
}

TEST_CASE("a sender that pauses during a hand-over reaches only the successor afterwards") {
  for (const bool stops : {false, true}) {
    CAPTURE(stops);
    cluster_of_groups c{{}};
    c.start();
    const std::string key = c.keys_on(1, plain_keys, 1)[0];
    c.send(0, plain_keys, {key, sender, 0, 400});
    c.run.advance(10ms);
    if (stops) c.run.shut_down(1);
    else c.drain(1);
    c.run.advance(50ms);
    c.run.stall(0, 1500ms);
    c.run.advance(1s);
    CHECK(c.ask(2, plain_keys, {key}).value().node != 1);
    c.run.advance(1s);
    CHECK(c.host_of(plain_keys, key) != 1);
    CHECK(c.handled(sender) == numbers_below(1));
    CHECK_FALSE(c.has_overlap(plain_keys));
  }
}

TEST_CASE("no message is lost when a key's host and its sender stop while a third node pauses") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    cluster_of_groups c{{.seed = seed, .has_only_plain_keys = true}};
    c.start();
    const std::string key = c.keys_on(1, plain_keys, 3)[seed % 3];
    c.send(2, plain_keys, {key, sender, 0, 500});
    c.run.advance(10ms);
    c.run.shut_down(1);
    c.run.advance(100ms);
    for (int i = 1; i <= 5; ++i) c.send(2, plain_keys, {key, sender, i});
    // Both drains end when the pause does.
    c.run.stall(0, 1s + seed * 7ms);
    c.run.shut_down(2);
    c.run.advance(3s + seed * 7ms);
    CHECK(c.handled(sender) == numbers_below(6));
  }
}

TEST_CASE("keys move while a caller that cannot reach one host keeps restarting") {
  cluster_of_groups c{{.adjust = without_relays}};
  c.start();
  const std::string key = c.keys_on(2, plain_keys, 1)[0];
  c.cut(0, 1);
  c.drain(2);
  c.run.advance(10ms);
  const outcome& asked = c.begin(3, plain_keys, {key}, 18s);
  for (; !asked.reply; c.run.advance(200ms)) {
    c.run.end(0, testing::crash::powered_off);
    c.run.advance(300ms);
    c.run.start(0);
  }
  CHECK(c.await(asked));
}

TEST_CASE("a successor takes more waiting messages than its `capacity`") {
  constexpr int batches = 25, batch = 1'000;
  for (const kind of : {plain_keys, plain_singleton}) {
    CAPTURE(of);
    cluster_of_groups c{{}};
    c.start();
    const std::uint32_t host = c.host_of(of);
    c.send(0, of, {.id = "x", .takes_ms = 3'000});
    c.run.advance(10ms);
    c.run.shut_down(host, 4s);
    for (int first = 0; first < batches * batch; first += batch) {
      // The first ones wait in the old actor's mailbox, and the others while it stops.
      if (first == 5 * batch) c.run.advance(2500ms);
      c.run.run_on(0, [&](testing::simulated_node& n) {
        for (int i = first; i < first + batch; ++i)
          n.run().send(c.refs[0][of], job{"x", sender, i});
      });
    }
    CHECK(c.ask(0, of, {"x"}));
    CHECK(c.handled(sender).size() == batches * batch);
    CHECK(std::ranges::is_sorted(c.handled(sender)));
  }
}

TEST_CASE("a stopping node passes on its first messages to a host that pauses") {
  for (const kind of : {replicas, plain_keys, durable_keys}) {
    CAPTURE(of);
    cluster_of_groups c{{.nodes = 2}};
    c.start();
    c.drain(0);
    c.run.advance(1s);
    c.run.stall(1, 3s);
    for (int i = 0; i < 3; ++i) c.send(0, of, {"x", sender, i});
    c.run.advance(1200ms);
    c.run.shut_down(0);
    c.run.advance(5s);
    CHECK(c.handled(sender) == numbers_below(3));
  }
}
