// SPDX-License-Identifier: BSD-3-Clause
// Traces through durable actors, the outbox, queues and topics.
#include "folders.hpp"
#include "outbox/bank.hpp"
#include "spans.hpp"

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>

#include <fstream>

using namespace bank;
using namespace coppice;
using traced::joined;

namespace {

/// Only the messages of `traced_ask` are traced.
struct traced_site : site {
  traced_site() : site({.max_latency = 0ms}) {
    more = [this](children& top) {
      const auto reader = top.add<recorder>("reader", &read, &works);
      jobs = top.queue<note>({.id = "jobs", .retry = {1s, 1s, 2}}, reader);
      news = top.topic<note>("news");
      top.subscribe("mail", news, reader);
    };
    start();
  }
  template <class E, class... Es>
  auto traced_ask(const ref<Es...>& to, E event) {
    const auto scope = traced::caller(run.system(), traced::sampled_header);
    return run.begin_ask(to, std::move(event));
  }
  /// Partitions' numbers are left out.
  std::string outline(std::chrono::milliseconds after = 30s) {
    run.advance(after);
    traced::lines all = seen->outline();
    for (std::string& line : all) std::erase_if(line, [](char c) { return c >= '0' && c <= '9'; });
    return joined(all);
  }
  double metric(const char* name) {
    return detail::core_of(run.system()).metrics.value(name, {{"queue", "jobs"}}).value_or(-1);
  }

  std::shared_ptr<traced::spans> seen = traced::record(run.system(), 0);
  texts read;
  bool works = true;
  ref<note> jobs, news;
};

}  // namespace

TEST_CASE("a durable actor's span shows its commit, which its sends do not count as waiting") {
  traced_site s;
  REQUIRE(s.run.ask(s.accounts, get_history{"ann"}));
  REQUIRE(s.run.ask(s.accounts, get_history{"bob"}));
  s.store.outage(true);
  s.traced_ask(s.accounts, act{"ann", s.add_script([&s](account& self) {
                                 self.change().seen.emplace_back("x");
                                 self.send(s.accounts, note{"bob", "hello"});
                               })});
  s.run.advance(40ms);
  s.store.outage(false);
  CHECK(s.outline() == joined({"?>act /bank/accounts/ann", "?>act>note /bank/accounts/bob"}));
  CHECK(s.seen->only("act").commit >= 40ms);
  CHECK(s.seen->only("act").commit == s.seen->only("act").duration);
  CHECK(s.seen->only("note").wait == 0ms);
}

TEST_CASE("a trace continues through the outbox after a crash, and not into reminders") {
  traced_site s;
  REQUIRE(s.tell("ann", "dan", {"opens the inbox"}));
  s.run.advance(1s);
  s.queue("accounts.inbox", site::verb::pause);
  s.traced_ask(s.accounts, act{"ann", s.add_script([&s](account& self) {
                                 deliver(self, s.accounts, note{"bob", "hello"});
                                 deliver(self, s.jobs, note{"cy", "job"});
                                 remind_after(self, "later", 1s, ring{"rung"});
                               })});
  s.run.advance(1s);
  REQUIRE(s.tell("ann", "bob", {"not traced"}));
  s.crash_and_start();
  s.run.advance(1s);
  REQUIRE(s.queue("accounts.inbox", site::verb::resume).lanes == 32);
  CHECK(s.outline() == joined({"?>act /bank/accounts/ann", "?>act>note /bank/accounts/bob",
                               "?>act>note /bank/reader"}));
  CHECK(s.seen_by("ann") == texts{"rung"});
  CHECK(s.seen_by("bob") == texts{"hello", "not traced"});
}

TEST_CASE("a trace continues through a topic, and only for its own message") {
  traced_site s;
  s.run.send(s.news, note{"ann", "before"});
  s.traced_ask(s.news, note{"ann", "traced"});
  s.run.send(s.news, note{"ann", "after"});
  CHECK(s.outline() == joined({"?>note /bank/news/", "?>note>note /bank/reader"}));
  CHECK(s.seen->all.back().kind == detail::span_kind::consumer);
  CHECK(s.read.size() == 3);
}

TEST_CASE("each attempt of a queued message is a span, also after it was a dead letter") {
  traced_site s;
  s.works = false;
  s.traced_ask(s.jobs, note{"ann", "job"});
  REQUIRE(s.until([&s] { return s.queue("jobs").dead == 1; }));
  s.works = true;
  s.queue("jobs", site::verb::retry);
  CHECK(s.outline() ==
        joined({"?>note /bank/jobs/", "?>note>note /bank/reader", "?>note>note /bank/reader failed",
                "?>note>note /bank/reader failed"}));
}

TEST_CASE("a turn that is handled again after a crash gets a second span") {
  traced_site s;
  REQUIRE(s.run.ask(s.accounts, get_history{"ann"}));
  s.store.outage(true);
  s.run.send(s.accounts, note{"ann", "in flight"});
  s.traced_ask(s.accounts, note{"ann", "uncommitted"});
  s.run.send(s.accounts,
             act{"ann", s.add_script([](account&) { throw std::runtime_error{"no"}; })});
  s.run.advance(10ms);
  s.store.outage(false);
  CHECK(s.outline() == joined({"?>note /bank/accounts/ann", "?>note /bank/accounts/ann retried"}));
}

TEST_CASE("a queue samples messages that have no trace") {
  traced_site s;
  s.queue("jobs", site::verb::pause);
  REQUIRE(s.run.ask(s.jobs, note{"ann", "job"}));
  s.seen = traced::record(s.run.system(), 1);
  s.queue("jobs", site::verb::resume);
  CHECK(s.outline() == "note /bank/reader\n");
}

TEST_CASE("coppice_queue_delay_seconds has the first delivery, to the millisecond over a restart") {
  traced_site s;
  s.works = false;
  s.queue("jobs", site::verb::pause);
  s.run.advance(123ms);
  const auto enqueued = s.run.now();
  REQUIRE(s.run.ask(s.jobs, note{"ann", "job"}));
  s.crash_and_start();
  s.run.advance(250ms);
  const std::chrono::duration<double> waited = s.run.now() - enqueued;
  s.queue("jobs", site::verb::resume);
  REQUIRE(s.until([&s] { return s.queue("jobs").dead == 1; }));
  CHECK(s.metric("coppice_queue_delay_seconds_count") == 1);
  CHECK(s.metric("coppice_queue_delay_seconds_sum") == doctest::Approx(waited.count()));
}

TEST_CASE("every later build reads the stored form of a trace context") {
  std::ifstream file{source_path("tests/store/golden/traced-rows.txt")};
  std::string block, outbox;
  REQUIRE(static_cast<bool>(file >> block >> block >> outbox >> outbox));
  const auto bytes_of = [](const std::string& digits) {
    std::string all;
    for (std::size_t i = 0; i < digits.size(); i += 2)
      all += static_cast<char>(detail::hex_in<unsigned>(digits.substr(i, 2)));
    return all;
  };
  const auto header_in = [](std::string_view packed) {
    return detail::to_traceparent(detail::unpack_context(packed).value_or(detail::trace_context{}));
  };
  detail::block_reader rows{std::make_shared<const std::string>(bytes_of(block))};
  detail::block_writer again;
  detail::event_row row;
  REQUIRE(rows.next(row));
  CHECK(row.born_ms == 123);
  CHECK(header_in(row.trace) == traced::sampled_header);
  again.add(row);
  REQUIRE(rows.next(row));  // as release 6398330 writes it
  CHECK(row.born_ms == 0);
  CHECK(row.trace.empty());
  again.add(row);
  CHECK(again.take() == bytes_of(block));

  detail::outbox_row stored;
  REQUIRE(detail::read_value(bytes_of(outbox), stored));
  CHECK(header_in(stored.messages.at(0).trace) == traced::sampled_header);
  // The row is written with a fourth field, the event's name.
  CHECK(detail::row_value(stored) == '\x94' + bytes_of(outbox).substr(1) + '\xa0');
}
