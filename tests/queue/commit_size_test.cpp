// SPDX-License-Identifier: BSD-3-Clause
// Every commit of a queue or a topic fits its engine, and what is accepted can be read again.
#include "memory_topic.hpp"
#include "queue_stage.hpp"

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string>
#include <vector>

using namespace groups_tools;
using namespace coppice;

namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;

struct upload {
  static constexpr std::string_view name = "size.upload";
  int number = 0;
  std::string data{};
  using reply = done;
};

struct intake {
  bool accepts = false;
  std::vector<reply_slot<done>> held;
  std::multiset<int> handled;
};

class uploader : public actor<upload> {
 public:
  explicit uploader(intake* of) : of_(*of) {}
  void on(const upload& u, reply_slot<done> slot) {
    if (!of_.accepts) return of_.held.push_back(std::move(slot));
    of_.handled.insert(u.number);
    slot.answer(done{});
  }

 private:
  intake& of_;
};

struct measured : intake, service {
  void start(queue_options spec) {
    spec.id = "jobs";
    plant([this, spec](children& top) {
      jobs = top.queue(spec, top.add<uploader>("uploader", static_cast<intake*>(this)));
    });
  }
  void fail_all() {
    for (reply_slot<done>& slot : std::exchange(held, {})) slot.answer(fail("it is refused"));
    run.advance(10ms);
  }
  /// Writes the commits that wait, and those that follow them at once.
  void write_and_measure() {
    for (run.advance(10ms); store.waiting() > 0; run.advance(10ms))
      for (std::size_t left = store.waiting(); left > 0; --left) {
        const store::change& next = store.commits.front().what;
        most_bytes = std::max(most_bytes, next.bytes());
        most_rows = std::max(most_rows, next.pieces.size());
        for (const store::piece& row : next.pieces)
          largest_row = std::max(largest_row, row.value.size());
        store.write_next();
      }
  }
  bool has_handled_once(int count) const {
    return std::ssize(handled) == count &&
           std::ssize(std::set<int>(handled.begin(), handled.end())) == count;
  }

  ref<upload> jobs;
  std::size_t most_bytes = 0, most_rows = 0, largest_row = 0;
};

using booking = std::array<std::int64_t, 64>;
struct calendar {
  static constexpr std::string_view name = "size.calendar";
  std::string room = "suite";
  std::vector<std::optional<booking>> slots{};
  static constexpr auto key = &calendar::room;
  using reply = done;
};
struct pass_on {
  static constexpr std::string_view name = "size.pass_on";
  std::string room = "suite";
  std::size_t slots = 0;
  bool as_reminder = false;
  static constexpr auto key = &pass_on::room;
  using reply = done;
};
struct room_state {};

calendar with_slots(std::size_t count) { return {.slots = decltype(calendar::slots)(count)}; }

class room : public durable<room_state, calendar, pass_on> {
 public:
  explicit room(int* received) : received_(*received) {}
  done on(const calendar&) {
    ++received_;
    return {};
  }
  done on(const pass_on& p) {
    if (p.as_reminder) remind_after(*this, "later", 1s, with_slots(p.slots));
    else deliver(*this, own_group<calendar>(*this), with_slots(p.slots));
    return {};
  }

 private:
  int& received_;
};

}  // namespace

TEST_CASE("large messages that fail together are written in several commits") {
  constexpr int messages = 40;
  std::uint32_t tries = 0;
  SUBCASE("as retry records") { tries = 2; }
  SUBCASE("as dead letters") { tries = 1; }
  measured s;
  s.start({.retry = {5s, 5s, tries}});
  for (int i = 0; i < messages; ++i)
    REQUIRE(s.run.ask(s.jobs, upload{i, std::string(500'000, 'x')}));
  REQUIRE(s.until([&] { return s.held.size() == messages; }));
  s.store.holds = true;
  s.fail_all();
  s.write_and_measure();
  CHECK(s.most_bytes > mebibyte);
  CHECK(s.most_bytes < 5 * mebibyte);
  CHECK(s.metric(tries == 1 ? "dead" : "aside") == messages);
  s.store.holds = false;
  s.accepts = true;
  s.command(service::verb::retry);
  s.run.advance(10s);
  CHECK(s.has_handled_once(messages));
}

TEST_CASE("a queue that stops commits the failures that have waited for room") {
  constexpr int messages = 20;
  measured s;
  s.start({.retry = {5s, 5s, 1}});
  for (int i = 0; i < messages; ++i)
    REQUIRE(s.run.ask(s.jobs, upload{i, std::string(500'000, 'x')}));
  REQUIRE(s.until([&] { return s.held.size() == messages; }));
  s.store.holds = true;
  s.fail_all();
  s.tree->request_stop();
  s.write_and_measure();
  s.store.write_always();
  s.stop();
  s.start({});
  CHECK(s.most_bytes < 5 * mebibyte);
  CHECK(s.metric("dead") == messages);
}

TEST_CASE("small messages that expire together become dead letters in several commits") {
  constexpr std::uint32_t messages = 9'000;
  measured s;
  s.start({.time_to_live = 1min});
  s.command(service::verb::pause);
  const auto partitions = detail_ref::make<ref<detail::stream_sync>>(detail_ref::get(s.jobs));
  const detail::moved_record record{.shape = "{i,s}", .fields = "\x92\x01\xa0"};
  detail::stream_sync all{.stream = "jobs/k0.0", .records = {messages, record}};
  for (std::uint32_t i = 0; i < messages; ++i) all.records[i].offset = i;
  REQUIRE(s.run.ask(partitions, all).value().accepted == messages);
  s.run.advance(70s);
  s.store.holds = true;
  const auto calls = detail_ref::make<ref<detail::queue_call>>(detail_ref::get(s.jobs));
  const auto resumed = s.run.begin_ask(calls, detail::queue_call{0, service::verb::resume});
  s.write_and_measure();
  CHECK(s.metric("dead") == messages);
  CHECK(s.most_rows < 16'384);
}

TEST_CASE("a broker's record that exceeds the engine's largest row is kept as an excerpt") {
  constexpr std::size_t largest = 1'200'000;
  measured s;
  detail::durable_registry::of(detail::core_of(s.run.system())).max_value_bytes = largest;
  s.accepts = true;
  s.start({});
  const auto record = [](int number, std::size_t bytes) {
    return detail::moved_record{
        .offset = number,
        .shape = "{i,s}",
        .fields = detail::row_value(upload{number, std::string(bytes, 'x')})};
  };
  s.store.holds = true;
  const auto partitions = detail_ref::make<ref<detail::stream_sync>>(detail_ref::get(s.jobs));
  const auto moved = s.run.begin_ask(
      partitions, detail::stream_sync{.stream = "jobs/k0.0",
                                      .records = {record(0, 200'000), record(1, mebibyte),
                                                  record(2, 2 * mebibyte)}});
  s.write_and_measure();
  CHECK(s.largest_row <= largest);
  CHECK(s.handled == std::multiset{0, 1});
  CHECK(s.metric("dead") == 1);
}

TEST_CASE("a topic refuses a message whose copies exceed a commit, and splits a burst") {
  constexpr int subscriptions = 20, messages = 5;
  measured s;
  s.accepts = true;
  s.plant([&s](children& top) {
    s.jobs = top.topic<upload>("uploads");
    const ref<upload> to = top.add<uploader>("uploader", static_cast<intake*>(&s));
    for (int i = 0; i < subscriptions; ++i) top.subscribe("copy" + std::to_string(i), s.jobs, to);
  });
  CHECK(s.run.ask(s.jobs, upload{0, std::string(500'000, 'x')}).error().code() == errc::limit);
  s.store.holds = true;
  std::vector<testing::executor::question<upload>> burst;
  burst.reserve(messages);
  for (int i = 0; i < messages; ++i)
    burst.push_back(s.run.begin_ask(s.jobs, upload{i, std::string(250'000, 'x')}));
  s.write_and_measure();
  CHECK(s.most_bytes < 12 * mebibyte);
  for (int i = 0; i < messages; ++i) CHECK(s.handled.count(i) == subscriptions);
}

TEST_CASE("an event that could not be read again is refused with limit") {
  memory_topic kafka{1, [] { return 0ms; }};
  int received = 0;
  service s;
  detail::queue_registry::of(detail::core_of(s.run.system())).open_broker =
      [&kafka](const std::string& id) { return id == "brokered" ? kafka.connect() : nullptr; };
  keyed_ref<room> rooms;
  ref<calendar> queue, brokered, topic;
  s.plant([&](children& top) {
    rooms = top.keyed<room>("rooms", &received);
    queue = top.queue<calendar>("jobs", rooms);
    brokered = top.queue<calendar>("brokered", rooms);
    topic = top.topic<calendar>("calendars");
    top.subscribe("copies", topic, ref<calendar>{rooms});
  });
  std::function<result<done>(std::size_t)> store;
  SUBCASE("by a queue") {
    store = [&](std::size_t n) { return s.run.ask(queue, with_slots(n)); };
  }
  SUBCASE("by a broker") {
    store = [&](std::size_t n) { return s.run.ask(brokered, with_slots(n)); };
  }
  SUBCASE("by a topic") {
    store = [&](std::size_t n) { return s.run.ask(topic, with_slots(n)); };
  }
  SUBCASE("by deliver") {
    store = [&](std::size_t n) { return s.run.ask(rooms, pass_on{.slots = n}); };
  }
  SUBCASE("by a reminder") {
    store = [&](std::size_t n) {
      return s.run.ask(rooms, pass_on{.slots = n, .as_reminder = true});
    };
  }
  const result<done> sparse = store(2'000);
  REQUIRE_FALSE(sparse);
  CHECK(sparse.error().code() == errc::limit);
  CHECK(sparse.error().message().find("memory limit") != std::string::npos);
  CHECK(store(100));
  s.run.advance(5s);
  CHECK(received == 1);
}
