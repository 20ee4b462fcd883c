// SPDX-License-Identifier: BSD-3-Clause
// Each kind of unfinished work meets a join or a stop. The controls run the same work without one.
#include "changing_cluster.hpp"

#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <algorithm>
#include <map>

using namespace changing;

namespace {

enum class verb : std::uint8_t { postpone, release, loop, employ_child, work, set_timer };

struct command {
  static constexpr std::string_view name = "moving.command";
  std::string id;
  verb what = verb::work;
  millis takes{0};
  static constexpr auto key = &command::id;
};
struct entry {
  static constexpr std::string_view name = "moving.entry";
  std::string id;
  int number = 0;
  millis sent{0}, takes{0};
  static constexpr auto key = &entry::id;
};
/// Is answered at the next `release`.
struct long_poll {
  static constexpr std::string_view name = "moving.long_poll";
  std::string id;
  static constexpr auto key = &long_poll::id;
  using reply = done;
};
struct location {
  std::size_t node = 0;
};
struct locate {
  static constexpr std::string_view name = "moving.locate";
  std::string id;
  static constexpr auto key = &locate::id;
  using reply = location;
};
struct next_round {
  millis left{0};
};
struct alarm_due {
  static constexpr std::string_view name = "moving.alarm_due";
};

struct observations {
  std::function<millis()> clock;
  std::map<std::string, std::vector<int>> entries{};  ///< by key, as they were handled
  int entry_count = 0, finished_jobs = 0;
  millis longest_wait{0}, stopping_takes{0};
  std::vector<millis> alarms{};
};

class helper : public actor<next_round> {
 public:
  explicit helper(observations* seen) : seen_(*seen) {}
  task<> on(const next_round& job) {
    auto working = pause(job.left);
    co_await working;
    ++seen_.finished_jobs;
  }

 private:
  observations& seen_;
};

class clerk : public actor<command, entry, long_poll, locate, next_round> {
 public:
  clerk(observations* seen, std::size_t node) : seen_(*seen), node_(node) {}
  task<> on(const command& c) {
    if (c.what == verb::postpone || c.what == verb::release)
      postpone<entry>(*this, c.what == verb::postpone);
    if (c.what == verb::release)
      for (auto& slot : std::exchange(polls_, {})) slot.answer(done{});
    if (c.what == verb::loop) send(self(), next_round{c.takes});
    if (c.what == verb::employ_child)
      send(spawn_child<helper>(*this, {}, &seen_).value(), next_round{c.takes});
    if (c.what != verb::work) co_return;
    auto working = pause(c.takes);
    co_await working;
    ++seen_.finished_jobs;
  }
  task<> on(const entry& e) {
    seen_.longest_wait = std::max(seen_.longest_wait, seen_.clock() - e.sent);
    auto working = pause(e.takes);
    co_await working;
    seen_.entries[e.id].push_back(e.number);
    ++seen_.entry_count;
  }
  task<> on(const next_round& job) {
    auto working = pause(250ms);
    co_await working;
    if (job.left > 250ms) send(self(), next_round{job.left - 250ms});
    else ++seen_.finished_jobs;
  }
  void on(const long_poll&, reply_slot<done> slot) { polls_.push_back(std::move(slot)); }
  location on(const locate&) const { return {node_}; }
  task<> stopping(const exit_reason&) {
    if (seen_.stopping_takes == 0ms) co_return;
    auto saving = pause(seen_.stopping_takes);
    co_await saving;
  }

 private:
  observations& seen_;
  const std::size_t node_;
  std::vector<reply_slot<done>> polls_;
};

enum class group_kind : std::uint8_t { keys, singleton, replicas };
using clerk_ref = ref<command, entry, long_poll, locate>;
constexpr int key_count = 40;

struct clerks : cluster_with<clerk_ref, observations> {
  explicit clerks(group_kind of = group_kind::keys, millis passivate_after = 10min,
                  const child_options& child = {}, const layout& nodes = {})
      : cluster_with(nodes, [=, this](children& top, std::size_t node) -> clerk_ref {
          group_options spec{.id = "clerks", .role = "host"};
          spec.child = child;
          observations* const seen = this;
          if (of == group_kind::singleton) return top.singleton<clerk>(spec, seen, node);
          if (of == group_kind::replicas) return top.replicas<clerk>(spec, seen, node);
          spec.passivate_after = passivate_after;
          return top.keyed<clerk>(spec, seen, node);
        }) {
    clock = [this] { return now(); };
    start();
  }

  void tell_all(verb what, millis takes = 0ms) {
    for (int k = 0; k < key_count; ++k) send(0, command{key_number(k), what, takes});
    run.advance(100ms);
  }
  void send_entry_to_all(int number) {
    for (int k = 0; k < key_count; ++k) send(0, entry{key_number(k), number, now()});
  }
  bool is_in_order() const {
    return std::ranges::all_of(entries,
                               [](const auto& of) { return std::ranges::is_sorted(of.second); });
  }
  std::vector<std::string> warnings() {
    std::erase_if(log, [](const std::string& line) { return !line.contains("stop_deadline"); });
    return log;
  }
  int keys_on(std::size_t node) {
    int count = 0;
    for (int k = 0; k < key_count; ++k) count += ask(0, locate{key_number(k)}).value().node == node;
    return count;
  }
};

int answered_polls(clerks& c, change what, millis wait) {
  std::vector<testing::executor::question<long_poll>> polls;
  polls.reserve(key_count);
  for (int k = 0; k < key_count; ++k) polls.push_back(c.begin(0, long_poll{key_number(k)}));
  c.run.advance(100ms);
  make(what, c);
  c.run.advance(wait);
  c.tell_all(verb::release);
  c.run.advance(2s);
  int count = 0;
  for (auto& each : polls) count += each.answered() && each.take();
  return count;
}

void check_postponed_entries(change what) {
  clerks c;
  c.tell_all(verb::postpone);
  for (int i = 0; i < 10; ++i) c.send_entry_to_all(i);
  c.run.advance(100ms);
  make(what, c);
  c.run.advance(2s);
  c.tell_all(verb::release);
  c.run.advance(2s);
  CHECK(c.entry_count == 10 * key_count);
  CHECK(c.is_in_order());
  CHECK(c.dead_letters() == 0);
}

void check_loops(change what) {
  clerks c;
  c.tell_all(verb::loop, 10s);
  make(what, c);
  c.run.advance(12s);
  CHECK(c.finished_jobs == key_count);
  if (what == change::join) CHECK(c.keys_on(3) > 0);
}

void check_entries_beside_busy_children(change what) {
  clerks c;
  c.tell_all(verb::employ_child, 120s);
  make(what, c);
  int rounds = 0;
  for (; rounds < 40; ++rounds) {
    c.send_entry_to_all(rounds);
    c.run.advance(3100ms);
  }
  CHECK(c.finished_jobs == key_count);
  CHECK(c.entry_count == rounds * key_count);
  CHECK(c.longest_wait <= 550ms);  // one pause, and the way to the host
}

void check_backlog(group_kind of, change what) {
  constexpr int count = 3'000;
  clerks c{of};
  const std::size_t host = c.ask(0, locate{"k"}).value().node;
  // Only a sender on the replica's own node gives all messages to one replica.
  const std::size_t from = of == group_kind::replicas ? host : 0;
  for (int i = 0; i < count; ++i) c.send(from, entry{"k", i, c.now(), 10ms});
  c.run.advance(100ms);
  make(what, c, host);
  c.run.advance_until([&c] { return c.entry_count >= count; }, 45s);
  c.run.advance(1s);
  CHECK(c.entry_count == count);
  CHECK(c.dead_letters() == 0);
  if (of != group_kind::replicas) CHECK(c.is_in_order());
}

/// Two senders keep the actor at work for 40 % of its time, while its `stopping` takes 500 ms.
void check_small_mailbox_of_successor(group_kind of) {
  clerks c{of, 10min, {.capacity = 20}};
  c.stopping_takes = 500ms;
  const std::size_t host = c.ask(0, locate{"k"}).value().node;
  c.run.drain(host);
  for (int i = 0; i < 600; ++i, c.run.advance(5ms))
    c.send(i % 2 == 0 ? 0 : 3 - host, entry{"k", i, c.now(), 2ms});
  c.run.advance(1s);
  CHECK(c.longest_wait > 400ms);
  CHECK(c.entry_count == 600);

  for (int i = 0; i < 100; ++i) c.send(0, entry{"k", i, c.now(), 2ms});
  c.run.advance(1s);
  CHECK(c.entry_count <= 600 + 25);  // the capacity applies again
}

/// Stops the actor's node, and returns the log's lines that name the setting.
std::vector<std::string> warnings_at_stop(verb what, millis takes,
                                          group_kind of = group_kind::keys) {
  clerks c{of};
  const std::size_t host = c.ask(0, locate{"k"}).value().node;
  c.send(host, command{"k", what, takes});
  c.run.advance(100ms);
  c.stop(host);
  CHECK(c.ask(0, locate{"k"}).value().node != host);
  return c.warnings();
}
void check_one_warning(const std::vector<std::string>& lines,
                       std::string_view path = "/app/clerks/k") {
  REQUIRE(lines.size() == 1);
  CHECK(lines[0].contains("warning "));
  CHECK(lines[0].contains(path));
}

struct alarm_count {
  int fired = 0;
};
class alarm_clock : public durable<alarm_count, command, alarm_due> {
 public:
  explicit alarm_clock(observations* seen) : seen_(*seen) {}
  void on(const command& c) { send_after(c.takes, alarm_due{}); }
  void on(const alarm_due&) {
    ++change().fired;
    seen_.alarms.push_back(seen_.clock());
  }

 private:
  observations& seen_;
};

void check_durable_timers(change what) {
  observations seen;
  cluster_with<ref<command>> c{{}, [&seen](children& top, std::size_t) {
                                 return top.keyed<alarm_clock>({.id = "clocks", .role = "host"},
                                                               &seen);
                               }};
  seen.clock = [&c] { return c.now(); };
  c.start();
  const millis due = c.now() + 10s;
  for (int k = 0; k < key_count; ++k) c.send(0, command{key_number(k), verb::set_timer, 10s});
  c.run.advance(3s);
  make(what, c);
  c.run.advance(20s);
  REQUIRE(seen.alarms.size() == key_count);
  CHECK(seen.alarms.front() >= due);
  CHECK(seen.alarms.back() <= due + 1s);
}

}  // namespace

TEST_CASE("a request in a reply slot gets its reply although a host joins") {
  clerks c;
  CHECK(answered_polls(c, change::join, 2s) == key_count);
  CHECK(c.keys_on(3) > 0);
}

TEST_CASE("a request in a reply slot keeps its key from being passivated") {
  clerks c{group_kind::keys, 2s};
  CHECK(answered_polls(c, change::none, 6s) == key_count);
}

TEST_CASE("postponed messages are handled in order although a host joins") {
  check_postponed_entries(change::join);
}

TEST_CASE("postponed messages go to the successor when their node stops") {
  check_postponed_entries(change::stop);
}

TEST_CASE("a job that is a loop of messages finishes before its key moves to a new host") {
  check_loops(change::join);
}

TEST_CASE("a child's long job delays the messages of its moving parent by one pause at most") {
  check_entries_beside_busy_children(change::join);
}

TEST_CASE("a key's backlog goes to its successor when its node stops") {
  check_backlog(group_kind::keys, change::stop);
}

TEST_CASE("a singleton's backlog goes to its successor when its node stops") {
  check_backlog(group_kind::singleton, change::stop);
}

TEST_CASE("a replica's backlog goes to another replica when its node stops") {
  check_backlog(group_kind::replicas, change::stop);
}

TEST_CASE("a durable key's timer fires once and on time although the key moves") {
  SUBCASE("in a join") { check_durable_timers(change::join); }
  SUBCASE("in a rolling restart") { check_durable_timers(change::rolling_restart); }
}

TEST_CASE("a stop that cuts off a child's work logs one warning with the path and the setting") {
  check_one_warning(warnings_at_stop(verb::employ_child, 1h));
}

TEST_CASE("a stop that cuts off a handler logs one warning with the path and the setting") {
  check_one_warning(warnings_at_stop(verb::work, 1h));
}

TEST_CASE("a stop that cuts off the work of a replica or of its child logs one warning") {
  for (const verb what : {verb::work, verb::employ_child})
    check_one_warning(warnings_at_stop(what, 60s, group_kind::replicas), "/app/clerks/1");
}

TEST_CASE("a stop logs one warning with the size of a backlog that cannot leave in time") {
  clerks c{group_kind::keys, 10min, {}, {.bytes_per_ms = 100}};
  const std::size_t host = c.ask(0, locate{"k"}).value().node;
  c.send(host, command{"k", verb::postpone});
  for (int i = 0; i < 9'000; ++i) c.send(host, entry{"k", i});
  c.run.advance(100ms);
  c.run.shut_down(host, 2s);
  c.run.advance(3s);
  const std::vector<std::string> lines = c.warnings();
  check_one_warning(lines, "/app/clerks");
  CHECK(lines[0].contains("messages=9000"));
}

TEST_CASE("a stop logs no warning about work that ends in time") {
  CHECK(warnings_at_stop(verb::employ_child, 5s, group_kind::replicas).empty());
  CHECK(warnings_at_stop(verb::employ_child, 3s).empty());
  CHECK(warnings_at_stop(verb::work, 3s).empty());
}

TEST_CASE("slots, postponed messages, jobs, backlogs and timers finish if no node changes") {
  clerks c;
  CHECK(answered_polls(c, change::none, 6s) == key_count);
  check_postponed_entries(change::none);
  check_loops(change::none);
  check_entries_beside_busy_children(change::none);
  for (const group_kind of : {group_kind::keys, group_kind::singleton, group_kind::replicas})
    check_backlog(of, change::none);
  check_durable_timers(change::none);
}

TEST_CASE("a key's backlog goes to its successor whatever the stop deadline and its handler") {
  for (const millis deadline : {1s, 8s, 25s}) {
    CAPTURE(deadline.count());
    clerks c;
    c.tell_all(verb::work, 60s);
    for (int i = 0; i < 20; ++i) c.send_entry_to_all(i);
    c.run.advance(100ms);
    c.run.shut_down(1, deadline);
    c.run.advance(70s);
    CHECK(c.entry_count == 20 * key_count);
  }
}

TEST_CASE("a singleton's backlog leaves its node before the successor has the lease") {
  for (const millis deadline : {1s, 2s, 8s})
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
      CAPTURE(deadline.count());
      CAPTURE(seed);
      clerks c{group_kind::singleton, 10min, {}, {.seed = seed, .store_latency = 100ms}};
      const std::size_t host = c.ask(0, locate{"k"}).value().node;
      c.send(0, command{"k", verb::work, 60s});
      for (int i = 0; i < 50; ++i) c.send(0, entry{"k", i});
      auto last = c.begin(0, locate{"k"});
      c.run.advance(100ms);
      c.run.shut_down(host, deadline);
      c.run.advance_until([&last] { return last.answered(); }, 30s);
      CHECK(c.entry_count == 50);
      CHECK(c.is_in_order());
      CHECK(last.take());
    }
}

TEST_CASE("a singleton's backlog moves on if its next host stops while it waits for the lease") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed)
    for (const std::size_t step : {1, 2}) {
      CAPTURE(seed);
      CAPTURE(step);
      clerks c{
          group_kind::singleton, 10min, {}, {.seed = seed, .hosts = 3, .store_latency = 100ms}};
      const std::size_t host = c.ask(0, locate{"k"}).value().node;
      c.send(0, command{"k", verb::postpone});
      c.run.advance(100ms);
      int sent = 0;
      c.repeat(20ms, [&] { c.send(0, entry{"k", sent++}); });
      c.run.drain(host);
      c.run.advance(5s + seed * 40ms);
      c.stop(1 + (host - 1 + step) % 3);
      c.end_load();
      c.run.advance(10s);
      CHECK(c.entry_count == sent);
      CHECK(c.is_in_order());
    }
}

TEST_CASE("the messages that senders have held do not fill the small mailbox of a key") {
  check_small_mailbox_of_successor(group_kind::keys);
}

TEST_CASE("the messages that senders have held do not fill the small mailbox of a singleton") {
  check_small_mailbox_of_successor(group_kind::singleton);
}

TEST_CASE("the messages that a pause has held do not fill a small mailbox") {
  clerks c{group_kind::keys, 10min, {.capacity = 20}};
  std::vector<testing::executor::question<long_poll>> polls;
  for (int k = 0; k < 12; ++k) polls.push_back(c.begin(0, long_poll{key_number(k)}));
  c.run.advance(100ms);
  c.run.drain(1);
  for (int i = 0; i < 1'000; ++i, c.run.advance(5ms))
    for (int k = 0; k < 12; ++k) c.send(0, entry{key_number(k), i, c.now(), 2ms});
  c.run.advance(2s);
  CHECK(c.longest_wait > 200ms);
  CHECK(c.entry_count == 12'000);
}

TEST_CASE("a drained singleton with an unlimited shutdown time finishes its loop") {
  clerks c{group_kind::singleton, 10min, {.shutdown = infinity}};
  const std::size_t host = c.ask(0, locate{"x"}).value().node;
  c.send(0, command{"x", verb::loop, 30s});
  c.run.advance(100ms);
  c.run.drain(host);
  c.run.advance(35s);
  CHECK(c.finished_jobs == 1);
  CHECK(c.ask(0, locate{"x"}).value().node != host);
}
