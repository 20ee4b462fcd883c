// SPDX-License-Identifier: BSD-3-Clause
// A pause of up to 3 s is no failure, although the node then acts on what it knew before.
#include "placed_groups.hpp"

using namespace placed_groups;

namespace {

/// One-way messages for the key `k`. Their sender is one above their node.
struct stream {
  ref<job> to;
  int sender = 0, count = 0;
  millis period{0}, each_takes{0};
  int sent = 0;
};

/// After a pause, its timers fire before its node has read what the other nodes have sent.
class stream_sender : public actor<stream> {
 public:
  void on(stream x) {
    send(x.to, job{"k", x.sender, x.sent, static_cast<int>(x.each_takes.count())});
    if (++x.sent < x.count) send_after(x.period, x);
  }
};

class streaming_cluster : public cluster_of_groups {
 public:
  explicit streaming_cluster(options given)
      : cluster_of_groups{with_senders(std::move(given), this)} {
    start();
  }

  void stream_from(std::size_t node, kind to, int count, millis period, millis each_takes = 0ms) {
    const stream all{refs[node].at(to), static_cast<int>(node) + 1, count, period, each_takes};
    REQUIRE(run.run_on(node, [&](auto& n) { n.run().send(senders_[node], all); }));
  }

 private:
  static options with_senders(options given, streaming_cluster* to) {
    given.add = [to](testing::simulated_node& n, children& top) {
      to->senders_[n.index()] = top.add<stream_sender>("sender");
    };
    return given;
  }

  std::map<std::size_t, ref<stream>> senders_;  ///< no node starts before the constructor's body
};

void slow_links(testing::simulation_options& all) { all.network.delay = 20ms; }

/// The messages that the durable actor has committed, without the two calls that tests make.
int committed(cluster_of_groups& c, kind of) { return c.ask(0, of, {"k"}).value().count - 2; }

}  // namespace

TEST_CASE("a sender that pauses while a durable actor's host stops loses no one-way message") {
  for (const kind of : {durable_keys, durable_singleton})
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
      CAPTURE(std::string{group_ids.at(of)});
      CAPTURE(seed);
      streaming_cluster c{{.seed = seed}};
      const std::size_t host = c.host_of(of, "k");
      c.send(0, of, {.id = "k", .takes_ms = 300});
      c.stream_from(0, of, 20, 100ms, 20ms);
      c.run.advance(10ms);
      c.run.shut_down(host);
      // Either the plain groups have moved before the pause, or they wait for its end.
      c.run.advance(seed % 2 * seed * 20ms);
      c.run.stall(0, 3s);
      c.run.advance(2'900ms);
      c.stream_from(1 + (host % 3), of, 50, 10ms);  // conflicts with an instance on the old host
      c.run.advance(7s);
      CHECK_FALSE(c.run[host].running());
      CHECK(committed(c, of) == 1 + 20 + 50);
    }
}

TEST_CASE("a sender that pauses while a plain singleton moves keeps the order of its messages") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    streaming_cluster c{{.seed = seed, .adjust = slow_links}};
    const std::size_t host = c.host_of(plain_singleton);
    c.run.drain(host);
    c.stream_from(0, plain_singleton, 220, 10ms);
    c.run.stall(0, 2s);
    c.run.advance(3s);
    CHECK(c.host_of(plain_singleton) != host);
    CHECK(c.handled(1) == numbers_below(220));
  }
}

TEST_CASE("a plain singleton's backlog keeps its order if two nodes compete for the lease") {
  for (std::uint64_t seed = 110; seed <= 140; ++seed) {
    CAPTURE(seed);
    streaming_cluster c{{.seed = seed, .store = {.max_latency = 50ms}}};
    const std::size_t host = c.host_of(plain_singleton), paused = 1 + ((host + seed % 2) % 3);
    c.stream_from(paused, plain_singleton, 200, 10ms);
    c.run.advance(10ms);
    c.run.stall(paused, 900ms + seed * 2ms);  // another node claims it after 1 s
    c.run.drain(host);
    c.run.advance(4s);
    CHECK(c.handled(static_cast<int>(paused) + 1) == numbers_below(200));
  }
}

TEST_CASE("a plain singleton that outlasts its node's drain keeps the order of its backlog") {
  for (std::uint64_t seed = 45; seed <= 72; ++seed) {
    CAPTURE(seed);
    streaming_cluster c{{.seed = seed, .store = {.max_latency = 50ms}}};
    const std::size_t host = c.host_of(plain_singleton), paused = 1 + ((host + seed % 2) % 3);
    c.begin(0, plain_singleton, {.id = "k", .takes_ms = 60'000}, 60s);  // it owes this reply
    c.stream_from(0, plain_singleton, 200, 100ms);
    c.run.advance(10ms);
    c.run.shut_down(host);
    REQUIRE(c.run.advance_until([&c] { return c.running(plain_singleton) == 0; }, 25s));
    c.run.stall(paused, 900ms + seed * 2ms);
    c.run.advance(8s);
    CHECK(c.handled(1) == numbers_below(200));
  }
}

TEST_CASE("a substitute that is still loading when its singleton's host resumes delays no caller") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    streaming_cluster c{{.seed = seed, .adjust = slow_links, .store = {.max_latency = 100ms}}};
    const std::size_t host = c.host_of(durable_singleton);
    c.run.stall(host, 650ms + seed * 10ms);
    std::vector<const outcome*> asked;
    for (int i = 0; i < 60; ++i, c.run.advance(25ms))
      for (std::size_t node = 0; node < c.run.size(); ++node)
        if (node != host) asked.push_back(&c.begin(node, durable_singleton, {"k"}));
    c.run.advance(3s);
    const auto has_succeeded = [](const outcome* each) { return each->reply && *each->reply; };
    CHECK(std::ranges::all_of(asked, has_succeeded));
  }
}

TEST_CASE("a new node that substitutes for a paused singleton loses no message to a conflict") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    streaming_cluster c{{.seed = seed, .nodes = 3, .optional = {2}}};
    REQUIRE(c.host_of(durable_singleton) == 1);
    c.stream_from(0, durable_singleton, 300, 10ms, 5ms);
    c.stream_from(1, durable_singleton, 20, 100ms);
    c.run.stall(1, 2'500ms);
    c.run.advance(300ms + seed * 50ms);
    c.run.start(2);
    c.run.advance(10s);
    CHECK(committed(c, durable_singleton) == 300 + 20);
  }
}
