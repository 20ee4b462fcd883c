// SPDX-License-Identifier: BSD-3-Clause
// How a channel avoids losses, bounds its waiting events, and reports what it has lost.
#include "three_trees.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>
#include <coppice/runtime/durable/durable.hpp>

#include <algorithm>
#include <deque>
#include <numeric>
#include <vector>

using namespace simulated_trees;

namespace {

struct quote {
  static constexpr std::string_view name = "market.quote";
  std::string symbol;
  int number = 0;
  std::string text{};
  static constexpr auto key = &quote::symbol;
  using reply = done;
};
struct nap {
  std::chrono::milliseconds time;
};
class trader;
struct act {
  std::function<void(trader&)> action;
};

/// Represents `missed_events` among the numbers of the quotes.
constexpr int gap = -1;
using numbers = std::vector<int>;

numbers first(std::size_t count) {
  numbers all(count);
  std::iota(all.begin(), all.end(), 1);
  return all;
}

struct tape {
  numbers got;
  std::size_t bytes = 0;
  std::uint32_t deepest = 0;
  std::chrono::milliseconds start_time{}, work{};
  std::function<void(int)> on_quote = [](int) {};
  ref<nap, act> owner;

  /// Repeated notices count as one.
  numbers seen() const {
    numbers all = got;
    all.erase(
        std::unique(all.begin(), all.end(), [](int a, int b) { return a == gap && b == gap; }),
        all.end());
    return all;
  }
};

class trader : public actor<quote, missed_events, nap, act> {
 public:
  trader(const channel_ref<quote>& quotes, const std::string& symbol, tape* to)
      : quotes_(quotes), to_(*to) {
    join(*this, quotes, symbol);
  }
  using actor::send;

  task<> started() { return rest(to_.start_time); }
  task<done> on(quote&& q) {
    to_.deepest = std::max(to_.deepest, cell_->depth());
    to_.bytes += std::exchange(q.text, {}).size();  // the other members must still get it
    to_.got.push_back(q.number);
    to_.on_quote(q.number);
    auto working = rest(to_.work);
    co_await working;
    co_return done{};
  }
  task<> on(const missed_events& m) {
    to_.got.push_back(m.of(quotes_) ? gap : 2 * gap);
    return rest(to_.work);
  }
  task<> on(const nap& n) { return rest(n.time); }
  void on(const act& a) { a.action(*this); }

 private:
  task<> rest(std::chrono::milliseconds time) {
    if (time == 0ms) co_return;
    auto resting = pause(time);
    co_await resting;
  }

  const channel_ref<quote> quotes_;
  tape& to_;
};

struct ledger_state {
  int gaps = 0;
};
class ledger : public durable<ledger_state, quote, missed_events> {
 public:
  ledger(channel_ref<quote> quotes, numbers* to) : quotes_(std::move(quotes)), to_(*to) {}
  void started() { join(*this, quotes_, "a"); }
  done on(const quote&) {
    to_.push_back(state().gaps);
    return {};
  }
  void on(const missed_events&) { ++change().gaps; }

 private:
  const channel_ref<quote> quotes_;
  numbers& to_;
};

struct send_quotes {
  int count = 0;
  using reply = done;
};
class paced_sender : public actor<send_quotes> {
 public:
  paced_sender(ref<quote> to, std::function<void(int sent)> on_room)
      : to_(std::move(to)), on_room_(std::move(on_room)) {}
  task<result<done>> on(const send_quotes& job) {
    for (int i = 1; i <= job.count; ++i) {
      send(to_, quote{"a", i});
      if (i % 500 != 0) continue;
      auto waiting = room(to_, 10s);
      const auto caught_up = co_await waiting;
      if (!caught_up) co_return caught_up.error();
      on_room_(i);
    }
    co_return done{};
  }

 private:
  const ref<quote> to_;
  const std::function<void(int)> on_room_;
};

struct market_refs {
  channel_ref<quote> quotes, others;
  supervisor_ref top;
  ref<quote> ledgers;
};
struct market_records {
  std::deque<tape> tapes;
};
struct market : market_records, three_trees<market_refs> {
  explicit market(testing::simulation_options options = {}, builder added = {},
                  bool has_store = false)
      : three_trees{std::move(options), has_store,
                    [added = std::move(added)](children& top, market_refs& own, std::size_t node) {
                      own.top = top.self();
                      own.quotes = top.channel<quote>("quotes");
                      own.others = top.channel<quote>("others");
                      if (added) added(top, own, node);
                    }} {
    start();
    run.advance(2s);
  }
  ~market() {
    for (tape& each : tapes) each.owner = {};
  }

  tape& add(std::size_t node = 0, const spawn_options& options = {.id = "trader"},
            const std::string& symbol = "a") {
    tape& made = tapes.emplace_back();
    run.run_on(node, [&](testing::simulated_node& n) {
      made.owner = n.system().spawn<trader>(options, at[node].quotes, symbol, &made);
    });
    run.advance(1ms);
    return made;
  }
  /// From node 0, in one burst.
  void publish(int count = 1, std::size_t bytes = 0, const std::string& symbol = "a") {
    run.run_on(0, [&](testing::simulated_node& n) {
      for (int i = 0; i < count; ++i)
        n.run().send(at[0].quotes, quote{symbol, ++last, std::string(bytes, 'x')});
    });
    run.advance(10ms);
  }
  /// Node 0 sends 2,000 quotes, and awaits `room` after each 500. Returns the most quotes that the
  /// member had not handled when such a wait ended.
  int lag_after_room(const tape& member) {
    int lag = 0;
    const auto on_room = [&](int sent) {
      const auto handled = std::ranges::count_if(member.got, [](int n) { return n != gap; });
      lag = std::max(lag, sent - static_cast<int>(handled));
    };
    ref<send_quotes> sender;
    run.run_on(0, [&](testing::simulated_node& n) {
      sender = n.system().spawn<paced_sender>({.id = "sender"}, at[0].quotes, on_room);
    });
    REQUIRE(ask(0, sender, send_quotes{2'000}));
    run.advance(3s);
    return lag;
  }
  detail::buffer_budget& budget() {
    return *detail::buffer_budget::of(detail::core_of(run[0].system()));
  }
  void allow_bytes(std::size_t bytes) { budget().on_reading(16 * bytes, 1'000 * bytes); }
  double missed() {
    return metrics::value(run[0].system(), "coppice_channel_missed_total",
                          {{"channel", "/app/quotes"}})
        .value_or(-1);
  }

  int last = 0;
};

}  // namespace

TEST_CASE("a channel waits for members that only lack a worker, and not for a suspended one") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    market m{{.seed = seed}};
    const tape& suspended = m.add(0, {.id = "suspended", .capacity = 100});
    m.send(0, suspended.owner, nap{1s});
    for (std::size_t i = 0; i < 10; ++i) m.add(i % 2);
    m.add(0, {.id = "small", .capacity = 2});
    m.publish(1'000);
    for (const tape& each : m.tapes) {
      CHECK(each.got == (&each == &suspended ? numbers{} : first(1'000)));
      CHECK(each.deepest <= 2 * detail::member_pace::window);
    }
  }
}

TEST_CASE("room on a channel holds a sender only to local members that wait for a worker") {
  market m;
  const spawn_options small{.id = "small", .capacity = 2};
  SUBCASE("a member on the sender's node keeps up, and loses nothing") {
    const tape& member = m.add(0, small);
    CHECK(m.lag_after_room(member) <= 2);
    CHECK(member.got == first(2'000));
  }
  SUBCASE("a local member with a large mailbox is only a little behind") {
    CHECK(m.lag_after_room(m.add()) <= 2 * detail::member_pace::window);
  }
  SUBCASE("a suspended member does not hold the sender, and loses events") {
    const tape& member = m.add(0, small);
    m.send(0, member.owner, nap{2s});
    CHECK(m.lag_after_room(member) == 2'000);
    CHECK(m.missed() == 2'000 - 2);
  }
  SUBCASE("a member on another node does not hold the sender, and catches up later") {
    const tape& member = m.add(1, small);
    m.run.stall(1, 500ms);
    CHECK(m.lag_after_room(member) == 2'000);
    CHECK(member.got == first(2'000));
  }
}

TEST_CASE("one pause does not make a member slow, and fast events redeem a slow one") {
  detail::member_speed speed;
  speed.on_event(60'000);
  CHECK_FALSE(speed.is_slow());
  speed = {};
  for (int i = 0; i < 10'000; ++i) speed.on_event(i % 5 == 0 ? 1 : 0);
  CHECK_FALSE(speed.is_slow());
  for (int i = 0; i < 10'000; ++i) speed.on_event(1);
  CHECK(speed.is_slow());
  for (int i = 0; i < 400; ++i) speed.on_event(0);
  CHECK_FALSE(speed.is_slow());
}

TEST_CASE("a channel does not wait for a member that has been slow") {
  market m;
  tape& slow = m.add();
  slow.work = 100ms;
  m.publish(3);
  m.run.advance(1s);
  slow.work = 0ms;
  m.publish(60);
  CHECK(slow.deepest == 59);
}

TEST_CASE("a member that is not queued is waited for only near a loss, and while it progresses") {
  detail::member_pace pace;
  CHECK_FALSE(pace.must_wait({.events = 1'000}));
  int waits = 0;
  for (int i = 0; i < 100; ++i)
    waits += pace.must_wait({.events = 3'000, .is_near_loss = true}) ? 1 : 0;
  CHECK(waits == 3);
  CHECK(pace.must_wait({.events = 3'000, .handled = 1, .is_near_loss = true}));
}

TEST_CASE("waiting members share each event, which counts once towards the memory limit") {
  market m;
  m.allow_bytes(2'000'000);
  for (int i = 0; i < 20; ++i) m.send(0, m.add().owner, nap{1s});
  m.publish(128, 10'000);
  CHECK(m.budget().held_bytes() > 128 * (10'000 + 20 * 64));
  m.run.advance(2s);
  for (const tape& each : m.tapes) CHECK(each.bytes == 1'280'000);
  CHECK(m.budget().held_bytes() == 0);
}

TEST_CASE("at the memory limit the largest holders lose their events, and are told") {
  market m;
  m.allow_bytes(100'000);
  const tape &small = m.add(0, {.id = "small"}, "b"), &healthy = m.add();
  m.send(0, small.owner, nap{1s});
  m.send(0, m.at[0].quotes, quote{"b", 7});
  std::size_t bytes = 2'000, count = 2;
  bool postpones = false;
  SUBCASE("large events") {}
  SUBCASE("postponed events") { postpones = true; }
  SUBCASE("many envelopes") { bytes = 0, count = 30; }
  const auto hold = [](bool on) {
    return act{[on](trader& x) { postpone<quote, missed_events>(x, on); }};
  };
  std::vector<const tape*> large(count);
  for (const tape*& each : large) {
    each = &m.add();
    if (postpones) m.send(0, each->owner, hold(true));
    else m.send(0, each->owner, nap{1s});
  }
  for (int i = 0; i < 40; ++i) {
    m.publish(10, bytes);
    REQUIRE(m.budget().held_bytes() <= 100'000);
  }
  for (const tape* each : large) m.send(0, each->owner, hold(false));
  m.run.advance(2s);
  CHECK(small.got == numbers{7});
  CHECK(healthy.got == first(400));
  std::size_t lost = 0;
  for (const tape* each : large) {
    numbers wanted(each->seen().size());
    std::iota(wanted.begin(), wanted.end(), 401 - static_cast<int>(wanted.size()));
    wanted.at(0) = gap;
    CHECK(each->seen() == wanted);
    lost += 401 - wanted.size();
  }
  CHECK(m.missed() == static_cast<double>(lost));
  CHECK(m.dead(0, dead_letter_reason::overflow) == lost);
  CHECK(m.budget().held_bytes() == 0);
}

TEST_CASE("a member that is backing off drops its events too") {
  tape member;
  market m{{}, [&](children& top, market_refs& own, std::size_t node) {
             if (node == 0)
               top.add<trader>(child_options{.id = "x", .backoff = {.initial_delay = 5s}},
                               own.quotes, "a", &member);
           }};
  member.got.clear();
  member.on_quote = [](int n) {
    if (n == 2) throw std::runtime_error{"on purpose"};
  };
  member.work = 100ms;
  m.publish(12, 10'000);
  m.run.advance(200ms);
  m.run.run_on(0, [&](testing::simulated_node&) { m.allow_bytes(50'000); });
  m.run.advance(10ms);
  CHECK(m.missed() == 10);
  m.run.advance(10s);
  m.publish();
  CHECK(member.got == numbers{1, 2, 13});
}

TEST_CASE("a drop for memory spares the member's other channels") {
  market m;
  const tape& member = m.add();
  m.send(0, member.owner, act{[&](trader& x) { join(x, m.at[0].others, "a"); }});
  m.send(0, member.owner, nap{1s});
  m.publish(10, 10'000);
  m.send(0, m.at[0].others, quote{"a", 77});
  m.run.advance(10ms);
  m.run.run_on(0, [&](testing::simulated_node&) { m.allow_bytes(50'000); });
  m.run.advance(2s);
  CHECK(member.got == numbers{77, gap});
}

TEST_CASE("a full mailbox gets one notice in the place of its gap, without a further event") {
  market m;
  const tape& member = m.add(0, {.id = "full", .capacity = 2});
  for (int round = 0; round < 2; ++round) {
    m.send(0, member.owner, nap{100ms});
    m.run.advance(1ms);
    m.publish(5);
    m.run.advance(1s);
  }
  CHECK(member.got == numbers{1, 2, gap, 6, 7, gap});
}

TEST_CASE("an overloaded member has a notice in each gap, and still gets events") {
  for (const overflow policy : {overflow::reject, overflow::drop_oldest})
    for (const std::uint32_t capacity : {3U, 100U}) {
      CAPTURE(capacity);
      market m;
      tape& member = m.add(0, {.id = "slow", .capacity = capacity, .on_full = policy});
      member.work = 7ms;
      for (int i = 0; i < 200; ++i) m.publish(static_cast<int>(m.run.any(8)));
      CHECK(std::ranges::count_if(member.got, [](int n) { return n != gap; }) > 40);
      m.run.advance(5s);
      member.got.push_back(m.last + 1);
      CHECK(std::ranges::adjacent_find(member.got, [](int a, int b) {
              return a != gap && b != gap && b != a + 1;
            }) == member.got.end());
      CHECK(m.missed() > 0);
    }
}

TEST_CASE("the notices for a suspended member are bounded") {
  market m;
  const tape& member = m.add();
  m.send(0, member.owner, nap{5s});
  for (int i = 0; i < 100; ++i) {
    m.publish();
    m.run.run_on(0, [&](testing::simulated_node&) {
      detail::report_gap(*detail_ref::get(m.at[0].quotes), true);
    });
  }
  m.run.advance(5s);
  REQUIRE(member.got.size() == 2 * detail::channel_member::max_notices);
  CHECK(member.got.back() == gap);
}

TEST_CASE("a member whose mailbox refuses everything during its start is told afterwards") {
  tape member;
  market m{{}, [&](children& top, market_refs& own, std::size_t node) {
             if (node == 0)
               top.add<trader>(child_options{.id = "x", .reject_while_restarting = true},
                               own.quotes, "a", &member);
           }};
  member.got.clear();
  member.start_time = 2s;
  member.on_quote = [](int n) {
    if (n == 1) throw std::runtime_error{"on purpose"};
  };
  for (int i = 0; i < 3; ++i) {
    m.publish();
    m.run.advance(1500ms);
  }
  CHECK(member.got == numbers{1, gap, 3});
}

TEST_CASE("a quarantined event leaves a notice in its place") {
  tape member;
  market m{{}, [&](children& top, market_refs& own, std::size_t node) {
             if (node == 1) top.add<trader>("x", own.quotes, "a", &member);
           }};
  member.on_quote = [&](int n) {
    if (n != 2) return;
    m.run.segfault(1);
    m.run.after(300ms, [&] { m.run.start(1); });
  };
  for (int i = 0; i < 3; ++i) {
    member.got.clear();
    m.last = 0;
    m.publish(3);
    m.run.advance(15s);
  }
  CHECK(member.got == numbers{1, gap, 3});
}

TEST_CASE("a stopped channel tells its members, and the other nodes of what they have lost") {
  market m;
  const tape &near = m.add(0), &far = m.add(1), &former = m.add(0);
  m.send(0, former.owner, act{[&](trader& x) { leave(x, m.at[0].quotes, "a"); }});
  m.run.advance(1ms);
  REQUIRE(m.ask(0, m.at[0].top, terminate_child{"quotes"}));
  m.run.advance(2s);
  CHECK(near.got == numbers{gap});
  CHECK(far.got.empty());
  const tape& meanwhile = m.add();
  m.publish();
  const tape& after_loss = m.add();
  m.run.advance(2s);
  CHECK(far.got == numbers{gap});
  REQUIRE(m.ask(0, m.at[0].top, restart_child{"quotes"}));
  m.publish();
  CHECK(far.got == numbers{gap, 2});
  CHECK(meanwhile.got == numbers{gap, 2});
  CHECK(after_loss.got == numbers{2});
  CHECK(former.got.empty());
}

TEST_CASE("a channel's own full mailbox leaves a notice behind its events, on all nodes") {
  market m{{}, [](children& top, market_refs& own, std::size_t) {
             // The real capacity would make this test long.
             const auto feed =
                 top.add<detail::channel_feed<quote>>(child_options{.id = "small", .capacity = 3});
             detail::declare_channel(*detail_ref::get(feed),
                                     detail::channel_event_type::of<quote>());
             static_cast<ref<quote>&>(own.quotes) = feed;
           }};
  const tape &near = m.add(0), &far = m.add(1);
  m.publish(3);
  m.publish(5);
  m.publish();
  CHECK(near.seen() == numbers{1, 2, 3, 4, 5, 6, gap, 9});
  CHECK(far.seen() == near.seen());

  // The events that one node's channel refuses from a peer concern no other node.
  const tape& third = m.add(2);
  const auto tell = [&](detail::control what) {
    m.run.run_on(1, [&](testing::simulated_node&) { detail_ref::get(m.at[1].quotes)->tell(what); });
  };
  tell(detail::control::suspend);
  for (int i = 0; i < 4; ++i) m.publish();
  tell(detail::control::resume);
  m.run.advance(2s);
  CHECK(far.got.back() == gap);
  CHECK(third.got == numbers{10, 11, 12, 13});
}

TEST_CASE("an event that does not reach another node leaves one notice there") {
  market m{{.limits = {.message_bytes = 100'000}}};
  const tape &near = m.add(0), &far = m.add(1);
  m.publish();
  m.publish(1, 200'000);
  SUBCASE("before the next event") {}
  SUBCASE("without a next event") {
    m.run.advance(2s);
    CHECK(far.got == numbers{1, gap});
  }
  m.publish();
  m.run.advance(3s);
  CHECK(near.got == first(3));
  CHECK(far.got == numbers{1, gap, 3});
}

TEST_CASE("the events that wait for a stalled peer stay within the memory limit") {
  market m{
      {.limits = {
           .message_bytes = 100'000, .send_buffer_bytes = 200'000, .ack_every_bytes = 10'000}}};
  m.allow_bytes(1'000'000);
  const tape &stalled = m.add(1), &healthy = m.add(2);
  m.run.stall(1, 1500ms);
  for (int i = 0; i < 100; ++i) m.publish(1, 50'000);
  m.run.advance(4s);
  CHECK(healthy.got == first(100));
  const std::size_t lost = m.dead(0, dead_letter_reason::overflow);
  REQUIRE(lost > 50);
  numbers wanted = first(100 - lost);
  wanted.push_back(gap);
  CHECK(stalled.seen() == wanted);
}

TEST_CASE("a stream that opens after a loss ends at the gap, if it gets the events before that") {
  numbers stream;
  market m{{.limits = {.message_bytes = 100'000}}};
  detail::cell& feed = *detail_ref::get(m.at[1].quotes);
  m.run.run_on(1, [&](testing::simulated_node&) { feed.tell(detail::control::suspend); });
  m.publish();
  m.publish(1, 200'000);
  m.publish();
  m.run.run_on(1, [&](testing::simulated_node&) {
    detail::find_channel(feed.home(), &feed)->set_observer("stream", [&stream](const void* event) {
      stream.push_back(event ? static_cast<const quote*>(event)->number : gap);
    });
    feed.tell(detail::control::resume);
  });
  m.run.advance(10ms);
  CHECK(stream == numbers{1, gap, 3});
}

TEST_CASE("a partition is reported, also to a member that has joined during it") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    market m{{.seed = seed, .network = {.delay = 5ms}}};
    const tape& before = m.add(1);
    for (const std::size_t peer : {0U, 2U}) m.run.cut(1, peer), m.run.cut(peer, 1);
    m.run.advance(20s);
    CHECK(before.seen() == numbers{gap});
    const tape& during = m.add(1);
    m.publish();
    m.run.mend();
    REQUIRE(m.run.advance_until([&] { return m.run[0].opinion_of(1) == opinion::up; }, 30s));
    m.run.advance(500us);
    if (seed % 2 == 0) m.publish();
    m.run.advance(2s);
    CHECK(during.got.at(0) == gap);
    CHECK(std::ranges::count(during.got, 2) == (seed % 2 == 0 ? 1 : 0));
  }
}

TEST_CASE("a drain, a reset connection and a denied event cause no notice") {
  market m{
      {.roles = {{"alpha", {"feed"}}}, .allow = {{{"feed"}, {"/app/quotes"}, {"market.quote"}}}}};
  const tape& member = m.add(1);
  m.drain(1);
  m.run.reset(0, 1);
  m.send(2, m.at[2].quotes, quote{"a", 9});
  m.publish();
  m.run.advance(3s);
  CHECK(member.got == numbers{1});
}

TEST_CASE("a peer's late reply to an announcement causes no notice") {
  market m;
  const tape& member = m.add(1);
  for (int i = 0; i < 5; ++i) {
    m.run.stall(0, 1500ms);
    m.run.advance(4200ms);
    m.publish();
  }
  CHECK(member.got == first(5));
}

TEST_CASE("a durable member can change its state for a notice") {
  numbers gaps;
  market m{{},
           [&](children& top, market_refs& own, std::size_t node) {
             if (node == 0)
               own.ledgers = top.keyed<ledger>(group_options{.id = "ledgers"}, own.quotes, &gaps);
           },
           true};
  REQUIRE(m.ask(0, m.at[0].ledgers, quote{"k"}));
  m.run.end(2, testing::crash::killed);
  m.run.advance(3s);
  m.publish();
  CHECK(gaps == numbers{0, 1});
}
