// SPDX-License-Identifier: BSD-3-Clause
// An isolated group behaves like any group, with processes and in virtual time.
#include "stage.hpp"
#include "trace/spans.hpp"

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <numeric>

using namespace staged;
using doctest::Contains;

namespace {

struct said {
  std::string text;
};
struct record {
  std::string text{};
  using reply = said;
};
struct job {
  static constexpr std::string_view name = "process.job";
  std::string action{};
  int ms = 0;
  using reply = done;
};
struct echo {
  std::string text{};
  using reply = said;
};
struct both_refs {
  ref<record> yours;
  ref<echo> mine;
};
struct swap_refs {
  ref<record> mine;
  using reply = both_refs;
};
struct ask_group {
  ref<job> group;
  using reply = done;
};
struct hold {
  using reply = done;
};

class journal : public actor<record> {
 public:
  said on(const record& r) { return {all_ += r.text}; }

 private:
  std::string all_;
};

class worker : public actor<job, interleaved<echo>, swap_refs, ask_group, hold, record> {
 public:
  worker(std::string start, ref<record> to) : start_(std::move(start)), journal_(std::move(to)) {}
  task<> started() {
    if (start_ == "fails") throw std::runtime_error{"no licence"};
    if (start_ == "poisons itself") send(self(), job{"throw"});
    if (start_ == "sets a timer") send_after(0ms, job{"timer"});
    if (start_ == "declines") ignore();
    if (start_ == "crashes soon") send_after(1ms, job{"throw"});
    auto warming_up = pause(start_ == "sets a timer" ? 20ms : 0ms);
    co_await warming_up;
  }
  task<> stopping(const exit_reason& why) {
    auto flushing = pause(start_ == "flushes" ? 10s : 0s);
    co_await flushing;
    auto asked = ask(journal_, record{why.clean() ? "stopped " : ""}, 60s);
    (void)co_await asked;
  }

  task<result<done>> on(const job& j) {
    send(journal_, record{j.action + ' '});
    if (j.action == "again") send(self(), j), stop();
    if (j.action == "cancel") send_after("t", 1ms, job{"cancelled"});
    if (j.action == "plan") send_after(1ms, job{"timer", 600'000}), send_every(10ms, echo{});
    if (j.action == "continue") send(self(), job{"throw"}), send(self(), job{"continued"});
    auto waited = pause(milliseconds{j.ms});
    co_await waited;
    if (j.action == "throw") throw std::runtime_error{"on purpose"};
    if (j.action == "cancel") cancel("t");
    if (j.action == "stop") stop();
    if (j.action == "link") link(journal_);
    if (j.action == "release") held_.at(0).answer(done{});
    if (j.action == "report") report();
    if (j.action == "refuse") co_return fail(failure_kind::not_found, "no such thing");
    co_return done{};
  }
  said on(const record& r) { return {seen_ += r.text}; }
  said on(const echo& e) {
    if (e.text.size() == 1) send(journal_, record{e.text});
    if (e.text == "!") stop();
    return {seen_ + e.text + path() + '#' + std::to_string(incarnation())};
  }
  task<both_refs> on(const swap_refs& s) {
    auto free = room(s.mine, 60s);
    const auto has_room = co_await free;
    has_room.value();
    auto asked = ask(s.mine, record{s.mine == journal_ ? "same " : s.mine.path()}, 60s);
    (void)co_await asked;
    co_return both_refs{s.mine, self()};
  }
  task<result<done>> on(const ask_group& a) {
    auto asked = ask(a.group, job{}, 60s);
    auto reply = co_await asked;
    co_return reply;
  }
  void on(hold, reply_slot<done> slot) { held_.push_back(std::move(slot)); }

 private:
  void report() {
    log(*this, log_level::warning, "low on ink", {{"left", 3}, {"took", 2ms}});
    ready(*this, false, "refills");
    jobs_.add(2);
    level_.set(7);
  }

  std::string start_, seen_;
  ref<record> journal_;
  std::vector<reply_slot<done>> held_;
  metrics::counter jobs_{"jobs_total", "Jobs.", {{"kind", "ink"}}};
  metrics::gauge level_{"ink_level", "Ink."};
};

/// Replies to all requests once it has three, so each caller waits for two others.
class meeting_point : public actor<hold> {
 public:
  void on(hold, reply_slot<done> slot) {
    waiting_.push_back(std::move(slot));
    if (waiting_.size() < 3) return;
    for (reply_slot<done>& each : std::exchange(waiting_, {})) each.answer(done{});
  }

 private:
  std::vector<reply_slot<done>> waiting_;
};

class meeting_guest : public actor<job> {
 public:
  meeting_guest(ref<hold> point, ref<record> to)
      : point_(std::move(point)), journal_(std::move(to)) {
    send(journal_, record{path() + ' '});
  }
  task<> started() { return meet(); }
  task<> stopping(const exit_reason&) { return meet(); }
  done on(const job&) { return {}; }

 private:
  task<> meet() {
    auto met = ask(point_, hold{}, 60s);
    const auto outcome = co_await met;
    auto noted = ask(journal_, record{outcome ? "met " : "alone "}, 60s);
    (void)co_await noted;
  }

  ref<hold> point_;
  ref<record> journal_;
};

struct shop : stage {
  explicit shop(const group_options& group = {.id = "pool"}, isolation_options limits = {},
                const char* start = "", bool is_real = either())
      : stage(is_real) {
    plant([=, this](children& top) { pool = top.isolated<worker>(group, limits, start, notes); });
  }
  std::string journal_text() { return ask(notes, record{})->text; }
  void wait_for_note(const std::string& part) {
    wait_for([&] { return has(journal_text(), part); });
  }
  void send(job j) { outside{system()}.send(pool, std::move(j)); }
  std::uint64_t dead_letters() {
    const dead_letter_counts all = system().dead_letters();
    return std::accumulate(all.begin(), all.end(), std::uint64_t{0});
  }

  const std::shared_ptr<traced::spans> spans = traced::record(system());
  const ref<record> notes = system().spawn<journal>({.id = "journal"});
  worker::address pool;
};

}  // namespace

TEST_CASE("an isolated actor gets large messages without names, and its errors keep their kind") {
  shop s;
  const std::string large(3 << 20, 'x');
  CHECK((s.ask(s.pool, echo{large})->text == large + "/top/pool/1#1"));
  CHECK(failure_kind_of(s.ask(s.pool, job{"refuse"}).error()) == failure_kind::not_found);
  CHECK(detail::core_of(s.system()).failures->count(detail::failure_type::error_reply) == 1);
}

TEST_CASE("refs work in both directions, survive a crash, and are released") {
  shop s;
  const both_refs got = s.ask(s.pool, swap_refs{s.notes}).value();
  CHECK(got.yours == s.notes);
  CHECK(s.journal_text() == "same ");
  CHECK(failure(s.ask(s.pool, job{"throw"})) == Contains{"on purpose (at /top/pool/1#1)"});
  CHECK(s.ask(got.mine, echo{})->text == "/top/pool/1#2");

  const auto first = s.system().spawn<journal>({.id = "first"});
  REQUIRE(s.ask(s.pool, swap_refs{first}));
  CHECK(s.ask(first, record{})->text == "/first");
  for (int i = 0; i < 100; ++i)
    REQUIRE(s.ask(s.pool, swap_refs{s.system().spawn<journal>({.id = "other"})}));
  s.wait_for([&] { return detail_ref::get(first)->held_only_by(2); });
}

TEST_CASE("messages behind a crash or a stop are handled once and in order") {
  shop s;
  auto failed = s.begin(s.pool, job{"throw"});
  for (const char* action : {"a", "throw", "b", "stop", "c"}) s.send({action});
  CHECK(s.take(std::move(failed)).error().code() == errc::crashed);
  s.wait_for_note("c ");
  CHECK(s.journal_text() == "throw a throw b stop stopped c ");
  CHECK(s.dead_letters() == 1);
}

TEST_CASE("a stream of poison requests neither backs off nor parks the group") {
  shop s{{.id = "pool", .child = {.backoff = {1h, 1h, 1}}}};
  for (int i = 0; i < 6; ++i) CHECK(s.ask(s.pool, job{"throw"}).error().code() == errc::crashed);
  CHECK(s.ask(s.pool, echo{})->text == "/top/pool/1#7");
}

TEST_CASE("a replica backs off if it cannot start, or crashes before any message") {
  const bool is_real = stage::either();
  for (const char* start : {"fails", "crashes soon", "poisons itself"}) {
    shop s{{.id = "pool", .child = {.backoff = {1ms, 1h, 1}}}, {}, start, is_real};
    s.wait_for([&] { return s.children_of(s.pool)[0].state == child_state::parked; });
    CHECK(has(s.children_of(s.pool)[0].last_reason, "std::runtime_error"));
  }
}

TEST_CASE("a replica that keeps ending on its own messages backs off") {
  shop s{{.id = "pool", .child = {.backoff = {1ms, 1h, 1}}}};
  s.send({"again"});
  s.wait_for([&] { return s.children_of(s.pool)[0].state == child_state::parked; });
  CHECK(s.children_of(s.pool)[0].incarnation >= 4);
}

TEST_CASE("a timer that fires during a restart is kept although messages are rejected") {
  shop s{{.id = "pool", .child = {.reject_while_restarting = true}}, {}, "sets a timer"};
  s.wait_for_note("timer");
  CHECK_FALSE(s.ask(s.pool, job{"throw"}));
  s.wait_for_note("timer throw timer");
}

TEST_CASE("interleaved messages keep their order across a restart") {
  shop s;
  s.send({"slow", 50});
  for (const char* text : {"!", "1", "2", "3"}) outside{s.system()}.send(s.pool, echo{text});
  s.wait_for_note("3");
  CHECK(s.journal_text() == "slow !stopped 123");
}

TEST_CASE("an isolated actor can decline to run") {
  shop s{{.id = "pool"}, {}, "declines"};
  CHECK(s.children_of(s.pool)[0].state == child_state::stopped);
}

TEST_CASE("reply slots and interleaved events do not wait, and a crash fails only what has begun") {
  shop s;
  auto released = s.begin(s.pool, hold{}), held = s.begin(s.pool, hold{});
  CHECK(s.ask(s.pool, job{"release"}));
  CHECK(s.take(std::move(released)));
  auto running = s.begin(s.pool, job{"long", 600'000}), waiting = s.begin(s.pool, job{"next"});
  s.wait_for_note("long");
  CHECK(s.ask(s.pool, echo{}));
  CHECK_FALSE(testing::crash_process(s.pool, 2));
  REQUIRE(testing::crash_process(s.pool));
  CHECK(s.take(std::move(held)).error().code() == errc::crashed);
  CHECK_FALSE(s.take(std::move(running)).error().not_executed());
  CHECK(s.take(std::move(waiting)));
  CHECK(s.journal_text() == "release long next ");
}

TEST_CASE("the handler limit includes awaits") {
  shop s{{.id = "pool"}, {.handler_limit = 100ms}};
  CHECK(failure(s.ask(s.pool, job{"long", 600'000})) == Contains{"`handler_limit` of 100 ms"});
}

TEST_CASE("an interleaved event overtakes only a handler that has suspended") {
  shop s;
  for (const char* text : {"a", "b", "c"}) s.begin(s.pool, record{text});
  CHECK(s.ask(s.pool, echo{})->text == "abc/top/pool/1#1");
}

TEST_CASE("messages wait in the node for a timer's handler, which has the limit too") {
  shop s{{.id = "pool"}, {.handler_limit = 1s}};
  s.send({"plan"});
  s.wait_for_note("timer");
  CHECK(s.ask(s.pool, job{}));
  CHECK(has(s.logged(), "`handler_limit`"));
}

TEST_CASE("a fired timer can be cancelled, and messages to itself survive a crash") {
  shop s;
  REQUIRE(s.ask(s.pool, job{"cancel", 30}));
  s.send({"continue"});
  s.wait_for_note("continued");
  CHECK(s.journal_text() == "cancel continue throw continued ");
}

TEST_CASE("`stopping` has the child's `shutdown`, also after a throw") {
  shop s{{.id = "pool", .child = {.shutdown = 30s}}, {.handler_limit = 1s}, "flushes", false};
  s.send({"stop"});
  CHECK(failure(s.ask(s.pool, job{"throw"})) == Contains{"on purpose"});
  CHECK(s.journal_text() == "stop stopped throw ");
}

TEST_CASE("a stop lets the handler and `stopping` finish, up to its deadline") {
  const bool is_real = stage::either();
  for (const int ms : {20, 600'000}) {
    shop s{{.id = "pool", .child = {.shutdown = ms == 20 ? 60s : 50ms, .own_thread = true}},
           {},
           "",
           is_real};
    auto running = s.begin(s.pool, job{"work", ms});
    s.wait_for_note("work");
    s.stop();
    CHECK(s.take(std::move(running)).has_value() == (ms == 20));
    CHECK(s.journal_text() == (ms == 20 ? "work stopped " : "work "));
  }
}

TEST_CASE("isolated replicas are constructed in order, and start and stop together") {
  stage s{stage::either()};
  const ref<hold> point = s.system().spawn<meeting_point>({.id = "point"});
  const ref<record> notes = s.system().spawn<journal>({.id = "journal"});
  s.plant([&](children& top) {
    top.isolated<meeting_guest>(
        {.id = "pool", .replicas = 3, .child = {.shutdown = 20s, .start_deadline = 20s}}, {}, point,
        notes);
  });
  REQUIRE(s.ask(notes, record{})->text == "/top/pool/1 /top/pool/2 /top/pool/3 met met met ");
  s.stop();
  CHECK(s.ask(notes, record{})->text.ends_with("/3 met met met met met met "));
}

TEST_CASE("a cycle of asks fails at once, and a link ends the replica with a reason") {
  shop s;
  CHECK(s.ask(s.pool, ask_group{s.pool}).error().code() == errc::cycle);
  s.send({"link"});
  s.wait_for([&] { return has(s.children_of(s.pool)[0].last_reason, "cannot use `link`"); });
}

TEST_CASE("logs, readiness, metrics and traces reach the node") {
  shop s;
  const auto jobs = [&s] { return metrics::value(s.system(), "jobs_total", {{"kind", "ink"}}); };
  const auto level = [&s] { return metrics::value(s.system(), "ink_level"); };
  REQUIRE(s.ask(s.pool, job{"report"}));
  s.wait_for([&] { return jobs() == 2 && level() == 7; });
  s.stop();
  s.wait_for([&] { return jobs() == 2 && level() == 0; });
  traced::tracer_of(s.system()).close();
  CHECK(s.spans->outline() == traced::lines{"job /top/pool/1", "job>record /journal"});
  CHECK(has(s.logged(), "warning /top/pool/1#1 low on ink left=3 took=2ms " +
                            detail::hex_of(s.spans->only("job").trace)));
  CHECK(has(s.logged(), "/top/pool/1 unready: refills"));
}

TEST_CASE("an isolated pool grows, and sheds what waits too long") {
  shop s{{.id = "pool",
          .max_in_flight = 1,
          .child = {.shutdown = 1ms},
          .max_wait = 300ms,
          .max_replicas = 2}};
  s.wait_for([&] {
    s.begin(s.pool, job{"long", 600'000});
    return s.journal_text() == "long long ";
  });
  CHECK(s.ask(s.pool, job{}).error().code() == errc::overloaded);
}

TEST_CASE("behind a queue and a guard, only the poison message becomes a dead letter") {
  testing::memory_store store;
  stage s{false};
  store.connect(*s.simulated);
  const auto notes = s.system().spawn<journal>({.id = "journal"});
  ref<job> jobs;
  ref<> pool;
  s.plant([&](children& top) {
    const ref<job> workers = top.isolated<worker>(
        {.id = "pool", .max_in_flight = 1, .max_replicas = 3}, {.handler_limit = 2s}, "", notes);
    pool = workers;
    jobs = top.queue({.id = "jobs", .retry = {1s, 1s, 2}, .attempt_timeout = 3s},
                     top.guard("guard", workers));
  });
  REQUIRE(s.ask(jobs, job{"!", 600'000}));
  for (int i = 0; i < 20; ++i) REQUIRE(s.ask(jobs, job{"+", 1'500}));
  s.simulated->advance(3min);
  const std::string begun = s.ask(notes, record{})->text;
  CHECK(std::count(begun.begin(), begun.end(), '!') == 2);
  CHECK(std::count(begun.begin(), begun.end(), '+') == 20);
  CHECK(begun.ends_with("stopped stopped "));  // the pool has shrunk again
  const detail::failure_account& failed = *detail::core_of(s.system()).failures;
  CHECK(failed.count(detail::failure_type::delivery_crash) == 2);
  CHECK(failed.count(detail::failure_type::crash) == 0);
}

TEST_CASE("wrong limits fail the start and say what is allowed") {
  const shop s{{.id = "pool"}, {.memory_bytes = 512}};
  CHECK(has(s.tree->ended().value().text(), "`memory_bytes` must be 16 MiB"));
}
