// SPDX-License-Identifier: BSD-3-Clause
// Work that waits for the end of a quarantine, in actors that are busy, idle or flooded.
#include "topology/service.hpp"

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/durable/durable.hpp>

#include <doctest/doctest.h>

using namespace topology;

namespace {

constexpr std::uint32_t desk_capacity = 8;

struct memo {
  static constexpr std::string_view name = "held.memo";
  std::string id = "a";
  int number = 0;
  static constexpr auto key = &memo::id;
};
struct chore {
  static constexpr std::string_view name = "held.chore";
  std::string id = "a", what{};
  static constexpr auto key = &chore::id;
};
struct alarm_due {
  static constexpr std::string_view name = "held.alarm_due";
  int number = 0;
};

struct desk_log {
  std::vector<int> memos{};
  int alarms = 0, accepted = 0;
};

class desk : public actor<memo, chore, alarm_due> {
 public:
  explicit desk(desk_log* log) : log_(*log) {}
  void on(const memo& m) { log_.memos.push_back(m.number); }
  void on(const chore& c) {
    if (c.what == "alarm") send_after(1s, alarm_due{});
    if (c.what == "second alarm") send_after(1s, alarm_due{2});
    for (int i = 0; c.what == "feed" && i < 100; ++i) send(self(), memo{});
  }
  void on(const alarm_due&) { ++log_.alarms; }

 private:
  desk_log& log_;
};

/// Its chore lasts until a memo has arrived.
class open_desk : public actor<interleaved<memo>, chore> {
 public:
  explicit open_desk(desk_log* log) : log_(*log) {}
  void on(const memo& m) { log_.memos.push_back(m.number); }
  task<> on(const chore& c) {
    if (c.what == "alarm") ++log_.alarms;
    while (log_.memos.empty()) {
      auto waiting = pause(1s);
      co_await waiting;
    }
  }

 private:
  desk_log& log_;
};

/// Loses no message to a full mailbox.
class careful_sender : public actor<chore> {
 public:
  careful_sender(desk_log* log, ref<memo> to) : log_(*log), to_(std::move(to)) {}
  task<> on(const chore& c) {
    do {
      while (c.what == "offer" && log_.accepted < 100 && offer(to_, memo{})) ++log_.accepted;
      auto waiting = room(to_, 1min);
      (void)co_await waiting;
    } while (c.what == "offer" && log_.accepted < 100);
  }

 private:
  desk_log& log_;
  ref<memo> to_;
};

struct desk_state {
  int turns = 0;
};
class durable_desk : public durable<desk_state, memo, chore> {
 public:
  explicit durable_desk(desk_log* log) : log_(*log) {}
  void on(const memo& m) { log_.memos.push_back(m.number); }
  void on(const chore&) {
    ++change().turns;
    for (int i = 0; i < 100; ++i) send(self(), memo{.number = i});
  }

 private:
  desk_log& log_;
};

struct desks {
  struct refs {
    ref<memo, chore> plain, open, keyed, stored;
    ref<chore> sender, open_sender;
  };

  desks() {
    REQUIRE(nodes.start_all());
    nodes.run.advance(3s);
  }
  void build(testing::simulated_node& n, children& top) {
    refs& to = all[n.index()];
    to.plain = top.add<desk>({.id = "plain", .capacity = desk_capacity}, &log);
    to.open = top.add<open_desk>({.id = "open", .capacity = desk_capacity}, &log);
    to.open_sender = top.add<careful_sender>("open-sender", &log, ref<memo>{to.open});
    to.sender = top.add<careful_sender>("sender", &log, ref<memo>{to.plain});
    to.keyed = top.keyed<desk>(group_options{.id = "keyed", .passivate_after = 5s}, &log);
    to.stored = top.keyed<durable_desk>(
        group_options{.id = "stored", .child = {.capacity = desk_capacity}}, &log);
  }
  template <class To, class E>
  void send(To refs::*to, const E& event) {
    nodes.run.run_on(0, [&](testing::simulated_node& n) { n.run().send(all[0].*to, event); });
    nodes.run.advance(10ms);
  }
  /// Refuses these messages on both nodes, until the next call. Takes a second.
  void refuse(std::vector<detail::suspect> messages) {
    nodes.run.run_on(1, [&](testing::simulated_node& n) {
      cluster_shell_access::of(n.cluster()).crashes().set_blocking(std::move(messages));
    });
    nodes.run.advance(1s);
  }

  const environment planned{.nodes = 2};
  desk_log log;
  std::map<std::size_t, refs> all;
  service nodes{planned,
                {[this](testing::simulated_node& n, children& top) { build(n, top); },
                 [this](std::size_t machine) { all.erase(machine); },
                 {}},
                false};
};

detail::suspect memo_for(const std::string& path, int number = 0) {
  return {path, "", "held.memo", detail::payload_hash(memo{.number = number})};
}

}  // namespace

TEST_CASE("a held interleaved message reaches the suspended handler that waits for it") {
  desks d;
  SUBCASE("without a refusal") {}
  SUBCASE("after a refusal") { d.refuse({memo_for("/app/open")}); }
  d.send(&desks::refs::open, chore{});
  d.send(&desks::refs::open, memo{});
  d.refuse({});
  d.nodes.run.advance(1min);
  CHECK(d.log.memos.size() == 1);
}

TEST_CASE("a sender that uses offer and room loses nothing to a short refusal") {
  desks d;
  SUBCASE("without a refusal") {}
  SUBCASE("after a refusal") { d.refuse({memo_for("/app/plain")}); }
  d.send(&desks::refs::sender, chore{.what = "offer"});
  d.refuse({});
  d.nodes.run.advance(1min);
  CHECK(d.log.accepted == 100);
  CHECK(d.log.memos.size() == 100);
}

TEST_CASE("an actor's own messages beyond its capacity outlast a short refusal") {
  desks d;
  SUBCASE("without a refusal") {}
  SUBCASE("after a refusal") { d.refuse({memo_for("/app/plain")}); }
  d.send(&desks::refs::plain, chore{.what = "feed"});
  d.refuse({});
  d.nodes.run.advance(1min);
  CHECK(d.log.memos.size() == 100);
}

TEST_CASE("a wait for room does not let messages pass a held one") {
  desks d;
  d.refuse({memo_for("/app/plain")});
  const std::vector sent{0, 1, 2, 3, 4, 5, 6, 7};
  for (const int number : sent) d.send(&desks::refs::plain, memo{.number = number});
  d.send(&desks::refs::sender, chore{.what = "wait"});
  d.refuse({});
  CHECK(d.log.memos == sent);
}

TEST_CASE("each held message keeps its place for 15 s, although an earlier one was held") {
  desks d;
  d.refuse({memo_for("/app/plain", 1)});
  d.send(&desks::refs::plain, memo{.number = 1});
  d.nodes.run.advance(7s);
  d.refuse({memo_for("/app/plain", 1), memo_for("/app/plain", 2)});
  for (const int number : {2, 3}) d.send(&desks::refs::plain, memo{.number = number});
  d.nodes.run.advance(2s);
  d.refuse({memo_for("/app/plain", 2)});
  d.nodes.run.advance(6s);
  d.refuse({});  // each was refused for about 10 s
  CHECK(d.log.memos == std::vector{1, 2, 3});
}

TEST_CASE("a timer that was due before passivation runs after its refusal") {
  desks d;
  SUBCASE("without a refusal") {}
  SUBCASE("after a refusal") {
    d.refuse({{"/app/keyed", "a", "held.alarm_due", detail::payload_hash(alarm_due{})}});
  }
  d.send(&desks::refs::keyed, chore{.what = "alarm"});
  d.nodes.run.advance(9s);
  d.refuse({});
  d.nodes.run.advance(1min);
  CHECK(d.log.alarms == 1);
}

TEST_CASE("a durable actor's messages to itself have the reserve too") {
  desks d;
  d.send(&desks::refs::stored, chore{});
  d.nodes.run.advance(5s);
  CHECK(d.log.memos.size() == 100);
}

TEST_CASE("a briefly refused timer runs although an earlier one has waited for long") {
  desks d;
  const auto alarm = [](int number) {
    return detail::suspect{"/app/keyed", "a", "held.alarm_due",
                           detail::payload_hash(alarm_due{number})};
  };
  d.refuse({alarm(0), alarm(2)});
  d.send(&desks::refs::keyed, chore{.what = "alarm"});
  d.nodes.run.advance(14s);
  d.send(&desks::refs::keyed, chore{.what = "second alarm"});
  d.nodes.run.advance(11s);
  d.refuse({alarm(0)});
  CHECK(d.log.alarms == 1);
}

TEST_CASE("a wait for room behind interleaved messages holds up no other message") {
  desks d;
  d.refuse({memo_for("/app/open")});
  d.send(&desks::refs::open_sender, chore{.what = "offer"});
  d.send(&desks::refs::open, chore{.what = "alarm"});
  CHECK(d.log.alarms == 1);
  d.refuse({});
  d.nodes.run.advance(10s);
  CHECK(d.log.memos.size() == 100);
}
