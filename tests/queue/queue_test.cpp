// SPDX-License-Identifier: BSD-3-Clause
// Events that wait in a safe place: `children::queue`.
#include "queue_stage.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <coppice/runtime/queue/detail/registry.hpp>
#include <map>
#include <random>
#include <set>

using namespace groups_tools;
using namespace coppice;

namespace {

struct job {
  static constexpr std::string_view name = "test.job";
  int number = 0;
  using reply = done;
};
struct paid {
  static constexpr std::string_view name = "test.paid";
  std::string account;
  int number = 0;
  static constexpr auto key = &paid::account;
  using reply = done;
};

struct text {
  static constexpr std::string_view name = "test.text";
  int number = 0;
  std::string what;
  using reply = done;
};

enum class how : std::uint8_t { well, fails, crashes, not_yet, hangs };

/// What becomes of the next events; when there is no more, all goes well.
struct diary {
  std::vector<int> log;  ///< each try
  std::multiset<int> handled;
  std::deque<how> next;
  std::chrono::milliseconds takes{0};
  int inside = 0, most = 0;
  int starts = 0;
};

template <class E>
class worker : public actor<interleaved<E>> {
 public:
  explicit worker(diary* p) : plan_(p) {
    p->inside = 0;
    ++p->starts;
  }
  task<result<done>> on(const E& e) {
    const how today = plan_->next.empty() ? how::well : plan_->next.front();
    if (!plan_->next.empty()) plan_->next.pop_front();
    plan_->log.push_back(e.number);
    plan_->most = std::max(plan_->most, ++plan_->inside);
    if (plan_->takes > 0ms || today == how::hangs) {
      auto working = this->pause(today == how::hangs ? 1h : plan_->takes);
      co_await working;
    }
    --plan_->inside;
    if (today == how::fails) co_return fail("no money");
    if (today == how::crashes) throw std::runtime_error("boom");
    if (today == how::not_yet) co_return retry_later("it is closed");
    plan_->handled.insert(e.number);
    co_return done{};
  }

 private:
  diary* plan_;
};

template <class E>
struct works : stage {
  explicit works(queue_options spec = {}) {
    store.write_always();
    spec.id = "jobs";
    plant([&, spec](children& all) {
      all.intensity(1'000, 5s);
      queue = all.queue(spec, ref<E>{all.add<worker<E>>("worker", &today)});
    });
  }
  std::string put(E e) {
    const auto r = run.ask(queue, std::move(e), 5s);
    return r ? "done" : r.error().message();
  }
  /// All lanes together.
  detail::queue_report all(detail::queue_call::verb what, std::uint64_t number = 0) {
    const auto calls = detail_ref::make<ref<detail::queue_call>>(detail_ref::get(queue));
    detail::queue_report sum;
    for (std::uint32_t lane = 0; lane < 32; ++lane) {
      const auto r = run.ask(calls, detail::queue_call{lane, what, number}, 5s);
      REQUIRE(r);
      sum.waiting += r->waiting;
      sum.aside += r->aside;
      sum.in_hand += r->in_hand;
      sum.dead += r->dead;
      sum.changed += r->changed;
      sum.letters.insert(sum.letters.end(), r->letters.begin(), r->letters.end());
    }
    return sum;
  }
  double value(const char* name) {
    return metrics::value(run.system(), name, {{"queue", "jobs"}}).value_or(-1);
  }

  diary today;
  ref<E> queue;
};

using verb = detail::queue_call::verb;

}  // namespace

TEST_CASE("an event is answered when it is written down, and handled then") {
  works<job> w;
  w.store.holds = true;
  auto asked = w.run.begin_ask(w.queue, job{7}, 5s);
  w.run.run_until_idle();
  CHECK_FALSE(asked.answered());
  CHECK(w.today.log.empty());
  w.store.write_always();
  w.run.run_until_idle();
  CHECK(asked.answered());
  CHECK(w.today.log == std::vector{7});
  CHECK(w.value("coppice_queue_waiting") == 0);
  CHECK(w.value("coppice_queue_put_total") == 1);
  CHECK(w.value("coppice_queue_handled_total") == 1);
  for (const auto& [key, value] : w.store.all.all()) CHECK(key.find("/e/") == std::string::npos);
}

TEST_CASE("what has failed comes back after a pause, and in the end is a dead letter") {
  works<job> w{{.retry = {.initial_delay = 1s, .max_delay = 4s, .max_attempts = 3}}};
  w.today.next = {how::fails, how::crashes};
  CHECK(w.put({1}) == "done");
  w.run.run_until_idle();
  CHECK(w.today.log == std::vector{1});
  CHECK(w.value("coppice_queue_aside") == 1);
  w.run.advance(1s);
  CHECK(w.today.log == std::vector{1, 1});
  w.run.advance(2s);
  CHECK(w.today.log == std::vector{1, 1, 1});
  CHECK(w.value("coppice_queue_waiting") == 0);
  CHECK(w.value("coppice_queue_failures_total") == 2);

  w.today.next = {how::fails, how::fails, how::crashes};
  w.today.log.clear();
  CHECK(w.put({2}) == "done");
  w.run.advance(10s);
  CHECK(w.today.log == std::vector{2, 2, 2});
  CHECK(w.value("coppice_queue_dead") == 1);
  const auto dead = w.all(verb::letters);
  REQUIRE(dead.letters.size() == 1);
  const detail::queue_letter& l = dead.letters.front();
  CHECK(l.tries == 3);
  REQUIRE(l.causes.size() == 2);
  CHECK(l.causes[0].times == 2);
  CHECK(l.causes[0].why.find("no money") != std::string::npos);
  CHECK(l.causes[1].why.find("boom") != std::string::npos);
  CHECK(l.causes[1].begun);
}

TEST_CASE("a letter can be looked at, put in again, and dropped") {
  works<job> w{{.retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 1}}};
  w.today.next = {how::fails, how::fails, how::fails};
  for (int i = 1; i <= 3; ++i) w.put({i});
  w.run.advance(1s);
  const auto dead = w.all(verb::letters);
  REQUIRE(dead.letters.size() == 3);
  const auto seen = w.all(verb::letter, 2);
  REQUIRE(seen.letters.size() == 1);
  CHECK(seen.letters[0].event == "[2]");
  w.today.log.clear();
  CHECK(w.all(verb::retry).changed == 3);
  w.run.run_until_idle();
  CHECK(w.today.log == std::vector{1, 2, 3});
  CHECK(w.all(verb::look).dead == 0);
  w.today.next = {how::fails, how::fails};
  w.put({4});
  w.put({5});
  w.run.advance(1s);
  CHECK(w.all(verb::drop).changed == 2);
  CHECK(w.value("coppice_queue_letters_deleted_total") == 2);
  CHECK(w.all(verb::look).dead == 0);
  for (const auto& [key, value] : w.store.all.all())
    CHECK((key.starts_with("s/") || key.starts_with("k/")));
}

TEST_CASE("retry_later costs no try") {
  works<job> w{{.retry = {.initial_delay = 10ms, .max_delay = 10ms, .max_attempts = 1}}};
  w.today.next.assign(50, how::not_yet);
  w.put({1});
  w.run.advance(1s);
  CHECK(w.today.log.size() == 51);
  CHECK(w.value("coppice_queue_dead") == 0);
  CHECK(w.value("coppice_queue_handled_total") == 1);
}

TEST_CASE("whatever becomes of them, in the end each event has been handled") {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    std::mt19937 random{seed};
    works<job> w{{.retry = {.initial_delay = 5ms, .max_delay = 40ms, .max_attempts = 1'000},
                  .max_in_flight = 16}};
    w.today.takes = 2ms;
    std::multiset<int> all;
    for (int i = 0; i < 1'500; ++i) {
      if (i % 10 == 0)
        for (int n = 0; n < 20; ++n)
          w.today.next.push_back(random() % 3   ? how::well
                                 : random() % 2 ? how::fails
                                                : how::not_yet);
      w.store.holds = true;  // the disk takes its time, and what is read waits behind it
      w.run.send(w.queue, job{i});
      all.insert(i);
      w.run.advance(1ms);
      while (w.store.waiting() > 0 && random() % 4) {
        w.store.write_next();
        w.run.run_until_idle();
      }
    }
    w.store.write_always();
    CHECK(w.until([&] { return w.value("coppice_queue_handled_total") == 1'500; }, 60s));
    CHECK(w.today.handled == all);
    for (const auto& [key, value] : w.store.all.all())
      CHECK((key.starts_with("s/") || key.starts_with("k/")));
  }
}

TEST_CASE("events with one key keep their order over failures, and hold up no others") {
  works<paid> w{{.retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 5}}};
  w.today.next = {how::fails};
  w.put({"a", 1});
  w.put({"a", 2});
  w.put({"b", 3});
  w.run.run_until_idle();
  CHECK(w.today.log == std::vector{1, 3});
  w.run.advance(1s);
  CHECK(w.today.log == std::vector{1, 3, 1, 2});
}

TEST_CASE("no more events are in hand than may be, over all lanes") {
  works<job> w{{.max_in_flight = 3}};
  w.today.takes = 10ms;
  for (int i = 0; i < 100; ++i) w.put({i});
  CHECK(w.until([&] { return w.today.log.size() == 100 && w.today.inside == 0; }));
  CHECK(w.today.most == 3);
  CHECK(w.value("coppice_queue_in_hand") == 0);
}

TEST_CASE("while the consumer is not to be had no event is to blame") {
  diary gone;
  stage other;
  other.store.write_always();
  ref<job> queue;
  bool is_there = false;
  class shy : public actor<job> {
   public:
    shy(diary* p, const bool* there) : plan_(p) {
      if (!*there) throw std::runtime_error("the database is away");
    }
    done on(const job& j) {
      plan_->log.push_back(j.number);
      return {};
    }

   private:
    diary* plan_;
  };
  other.tree.emplace(other.run.system(), "site", [&](children& all) {
    const auto worker =
        all.add<shy>({.id = "worker",
                      .backoff = {.initial_delay = 100ms, .max_delay = 1s, .max_attempts = 2},
                      .park = true},
                     &gone, &is_there);
    queue = all.queue(
        {.id = "jobs", .retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 1}},
        ref<job>{worker});
  });
  other.run.advance(10s);
  for (int i = 0; i < 40; ++i) CHECK(other.run.ask(queue, job{i}, 5s));
  other.run.advance(60s);
  CHECK(gone.log.empty());
  is_there = true;
  other.run.advance(5s);
  CHECK(gone.log.size() == 40);
  CHECK(metrics::value(other.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 0);
}

TEST_CASE("more events than there is room for in memory are handled in their order") {
  works<paid> w;
  CHECK(w.all(verb::pause).changed == 32);
  const std::string text(600, 'x');
  for (int i = 0; i < 3'000; ++i) REQUIRE(w.put({"a" + text, i}) == "done");
  CHECK(w.all(verb::look).waiting == 3'000);
  CHECK(w.today.log.empty());
  CHECK(w.all(verb::resume).changed == 32);
  CHECK(w.until([&] { return w.today.log.size() == 3'000; }));
  for (int i = 0; i < 3'000; ++i) REQUIRE(w.today.log[static_cast<std::size_t>(i)] == i);
}

TEST_CASE("a queue that is full, and an event that is too large, are refused with a reason") {
  works<paid> w{{.capacity = 64}};
  w.all(verb::pause);
  for (int i = 0; i < 64; ++i) REQUIRE(w.put({i < 60 ? "a" : "b", i}) == "done");
  CHECK(w.put({"a", 64}).starts_with(
      "limit: the queue is full: 'jobs' has reached its `capacity` of 64"));
  CHECK(w.run.ask(w.queue, paid{"c", 0}, 5s).error().not_executed());
  for (int i = 0; i < 10; ++i) w.run.send(w.queue, paid{"a", i});
  w.run.run_until_idle();
  CHECK(w.run.system().dead_letters()[static_cast<std::size_t>(dead_letter_reason::overflow)] ==
        10);
  CHECK(w.value("coppice_queue_refused_total") == 12);
  w.all(verb::resume);
  w.run.run_until_idle();
  CHECK(w.put({"a", 65}) == "done");
  works<text> t;
  CHECK(t.put({1, std::string(500'000, 'x')}) == "done");
  CHECK(t.put({2, std::string(600'000, 'x')}).starts_with("limit: the event has 6000"));
}

TEST_CASE("a queue below its capacity takes a burst that is larger than one commit") {
  works<text> w;
  w.store.holds = true;
  std::vector<testing::executor::question<text>> asked;
  for (int i = 0; i < 100; ++i) {
    const text large{i, std::string(300'000, 'x')};
    if (i % 2 == 0) w.run.send(w.queue, large);
    else asked.push_back(w.run.begin_ask(w.queue, large, 30s));
  }
  w.run.advance(1s);
  for (; w.store.waiting() > 0; w.run.run_until_idle()) {
    std::size_t bytes = 0;
    for (const auto& row : w.store.commits.front().what.pieces) bytes += row.value.size();
    CHECK(bytes < 9 << 20);
    w.store.write_next();
  }
  w.store.write_always();
  CHECK(w.until([&] { return w.today.handled.size() == 100; }));
  for (auto& each : asked) CHECK(each.take());
}

TEST_CASE("a queue that is stopped with much in it goes on where it was") {
  stage s;
  s.store.write_always();
  diary today;
  ref<text> queue;
  today.takes = 20ms;
  const auto build = [&](children& all) {
    queue = all.queue({.id = "jobs", .max_in_flight = 4},
                      ref<text>{all.add<worker<text>>("worker", &today)});
  };
  s.plant(build);
  for (int i = 0; i < 400; ++i) REQUIRE(s.run.ask(queue, text{i, std::string(20'000, 'x')}, 5s));
  for (int stops = 0; stops < 5; ++stops) {
    s.run.advance(50ms);
    s.tree->request_stop();
    CHECK(s.until([&] { return s.tree->ended().has_value(); }, 1s));
    s.tree.reset();
    s.plant(build);
  }
  CHECK(s.until([&] { return today.handled.size() == 400; }, 20s));
  for (int i = 0; i < 400; ++i) CHECK(today.handled.count(i) == 1);
}

TEST_CASE("one key whose actor is not to be had holds up no other") {
  struct ledger_page {
    int sum = 0;
  };
  class page : public durable<ledger_page, paid> {
   public:
    void started() {
      if (key() == "ann") throw std::runtime_error("torn");
    }
    done on(const paid&) {
      ++change().sum;
      return {};
    }
  };
  stage s;
  s.store.write_always();
  ref<paid> queue;
  s.plant([&](children& all) {
    queue = all.queue<paid>("jobs",
                            all.keyed<page>({.id = "pages", .child = {.backoff = {1ms, 10ms, 2}}}));
  });
  for (int i = 0; i < 10; ++i) REQUIRE(s.run.ask(queue, paid{"ann", i}, 5s));
  for (int i = 0; i < 300; ++i) REQUIRE(s.run.ask(queue, paid{"p" + std::to_string(i), i}, 5s));
  const auto handled = [&] {
    return metrics::value(s.run.system(), "coppice_queue_handled_total", {{"queue", "jobs"}});
  };
  CHECK(s.until([&] { return handled() == 300; }, 120s));
}

TEST_CASE("an event that is too old is a dead letter, and that stays until it is dropped") {
  works<job> w{{.time_to_live = 10s}};
  w.all(verb::pause);
  w.put({1});
  w.run.advance(12s);
  w.all(verb::resume);
  w.run.run_until_idle();
  CHECK(w.today.log.empty());
  CHECK(w.all(verb::look).dead == 1);
  w.put({2});
  w.run.advance(1h);
  CHECK(w.all(verb::look).dead == 1);
  CHECK(w.value("coppice_queue_letters_deleted_total") == 0);
}

TEST_CASE("dead letters count towards the capacity, also after a restart") {
  service s;
  verb remedy = verb::drop;
  SUBCASE("on one node") {}
  SUBCASE("until their retry succeeds") { remedy = verb::retry; }
  SUBCASE("in a cluster") { s.join_cluster(); }
  diary today;
  today.next.assign(64, how::fails);
  ref<paid> queue;
  const auto build = [&](children& top) {
    queue = top.queue<paid>({.id = "jobs", .retry = {1s, 1s, 1}, .capacity = 64},
                            top.add<worker<paid>>("worker", &today));
  };
  const auto enqueue = [&] {
    const result<done> outcome = s.run.ask(queue, paid{"a", 1}, 5s);
    s.run.advance(300ms);
    return outcome ? "done" : outcome.error().message();
  };
  s.plant(build);
  for (int i = 0; i < 64; ++i) REQUIRE(enqueue() == "done");
  CHECK(enqueue().contains("`capacity` of 64 messages and dead letters"));
  s.stop();
  s.plant(build);
  CHECK(enqueue().starts_with("limit"));
  CHECK(s.metric("dead") == 64);

  s.command(remedy);
  s.run.advance(1s);
  today.next.assign(64, how::fails);
  for (int i = 0; i < 64; ++i) REQUIRE(enqueue() == "done");
  CHECK(enqueue().starts_with("limit"));
}

TEST_CASE("a retry of all dead letters takes more than one commit holds, also in a full queue") {
  works<text> w{
      {.retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 1}, .capacity = 228}};
  w.today.next.assign(100, how::fails);
  for (int i = 0; i < 100; ++i) REQUIRE(w.put({i, std::string(100'000, 'x')}) == "done");
  w.run.run_until_idle();
  w.all(verb::pause);
  for (int i = 100; i < 228; ++i) REQUIRE(w.put({i, ""}) == "done");
  CHECK(w.all(verb::retry).changed == 100);
  w.all(verb::resume);
  CHECK(w.until([&] { return w.today.handled.size() == 228; }));
}

TEST_CASE("a letter shows numbers as they are") {
  CHECK(detail::as_json({"\xcf\xff\xff\xff\xff\xff\xff\xff\xff", 9}) == "18446744073709551615");
  CHECK(detail::as_json({"\x92\xcf\x80\0\0\0\0\0\0\0\xff", 11}) == "[9223372036854775808,-1]");
  // What follows a value that is too deep to be shown keeps its place.
  CHECK(detail::as_json("\x92" + std::string(40, '\x91') + "\x01\x02").ends_with("]],2]"));
}

TEST_CASE("a queue that has messages and handles none is stalled, unless it is paused") {
  works<job> w{{.retry = {.initial_delay = 20s, .max_delay = 20s, .max_attempts = 100}}};
  const auto is_stalled = [&w] {
    detail::core& home = detail::core_of(w.run.system());
    return !detail::queue_registry::of(home).stalled(w.run.now().count()).empty();
  };
  w.run.advance(5min);
  w.today.next.assign(50, how::fails);
  CHECK(w.put({1}) == "done");
  w.run.advance(59s);
  CHECK_FALSE(is_stalled());
  w.run.advance(2s);
  CHECK(is_stalled());
  SUBCASE("it is paused") { w.all(verb::pause); }
  SUBCASE("the consumer recovers") { w.today.next.clear(); }
  w.run.advance(2min);
  CHECK_FALSE(is_stalled());
}

// ---- late successes -----------------------------------------------------------------------------

TEST_CASE("a success after the attempt timeout finishes the message") {
  queue_options spec{.retry = {10s, 10s, 3}, .attempt_timeout = 1s};
  std::chrono::milliseconds takes = 2s;
  std::size_t runs = 1;
  SUBCASE("while it awaits its retry") {}
  SUBCASE("while its retry runs") {
    spec.retry = {10ms, 10ms, 3};
    takes = 1'500ms;
    runs = 2;
  }
  SUBCASE("after later attempts have timed out too") {
    spec.retry = {10ms, 10ms, 20};
    takes = 3'500ms;
    runs = 4;
  }
  SUBCASE("when it is a dead letter") { spec.retry = {10s, 10s, 1}; }
  works<paid> w{spec};
  w.today.takes = takes;
  w.put({"a", 1});
  w.run.advance(1min);

  CHECK(w.today.log.size() == runs);
  const detail::queue_report left = w.all(verb::look);
  CHECK(left.waiting + left.in_hand + left.dead == 0);
  CHECK(w.value("coppice_queue_handled_total") == 1);
  for (const auto& [key, value] : w.store.all.all()) CHECK_FALSE(key.starts_with("q/"));
}

TEST_CASE("a late success lets the key's next message go on before the retry is due") {
  works<paid> w{{.retry = {1h, 1h, 3}, .attempt_timeout = 1s}};
  w.today.takes = 2s;
  w.put({"a", 1});
  w.put({"a", 2});
  w.run.advance(5s);
  CHECK(w.today.log == std::vector{1, 2});
}

TEST_CASE("a failure after the attempt timeout changes nothing") {
  works<job> w{{.retry = {10s, 10s, 2}, .attempt_timeout = 1s}};
  w.today.takes = 2s;
  w.today.next = {how::fails, how::fails};
  w.put({1});
  w.run.advance(1min);
  CHECK(w.today.log == std::vector{1, 1});
  CHECK(w.all(verb::look).dead == 1);
}

TEST_CASE("a late success passes through a guard") {
  stage s;
  s.store.write_always();
  diary today;
  today.takes = 2s;
  ref<job> queue;
  s.plant([&](children& top) {
    const ref<job> slow = top.add<worker<job>>("worker", &today);
    queue = top.queue<job>({.id = "jobs", .retry = {10s, 10s, 3}, .attempt_timeout = 1s},
                           top.guard({.id = "guard"}, slow));
  });
  s.run.send(queue, job{1});
  s.run.advance(1min);
  CHECK(today.log == std::vector{1});
  CHECK(metrics::value(s.run.system(), "coppice_queue_handled_total", {{"queue", "jobs"}}) == 1);
}

// ---- crashes in deliveries ----------------------------------------------------------------------

namespace {

/// Throws at negative numbers.
class parser : public actor<job> {
 public:
  explicit parser(diary* p) : plan_(*p) {}
  done on(const job& j) {
    if (j.number < 0) throw std::invalid_argument("stoi");
    plan_.handled.insert(j.number);
    return {};
  }

 private:
  diary& plan_;
};
class asking_parser : public actor<job> {
 public:
  explicit asking_parser(ref<job> next) : next_(std::move(next)) {}
  task<done> on(const job& j) {
    auto asked = ask(next_, j, 1s);
    const auto outcome = co_await asked;
    co_return outcome.value();
  }

 private:
  ref<job> next_;
};
class continuing_parser : public actor<job> {
 public:
  explicit continuing_parser(ref<job> next) : next_(std::move(next)) {}
  void on(const job& j, reply_slot<done> slot) {
    ask(next_, j, 1s).then([slot = std::move(slot)](const result<done>& outcome) mutable {
      slot.answer(outcome.value());
    });
  }

 private:
  ref<job> next_;
};
class delegating_parser : public actor<job> {
 public:
  explicit delegating_parser(ref<job> next) : next_(std::move(next)) {}
  void on(const job& j, reply_slot<done> slot) { delegate(*this, next_, j, std::move(slot)); }

 private:
  ref<job> next_;
};
class durable_parser : public durable<job, paid> {
 public:
  explicit durable_parser(diary* p) : plan_(*p) {}
  done on(const paid& p) {
    if (p.number < 0) throw std::invalid_argument("stoi");
    change().number = p.number;
    plan_.handled.insert(p.number);
    return {};
  }

 private:
  diary& plan_;
};

}  // namespace

TEST_CASE("a crash in a delivery uses an attempt, and no restart intensity or backoff") {
  stage s;
  s.store.write_always();
  diary today;
  ref<job> queue;
  std::function<ref<job>(children&)> consumer;
  const auto plain = [&](children& top) -> ref<job> { return top.add<parser>("parser", &today); };
  SUBCASE("of one actor") { consumer = plain; }
  SUBCASE("of an actor with a backoff") {
    consumer = [&](children& top) {
      return top.add<parser>({.id = "parser", .backoff = {}}, &today);
    };
  }
  SUBCASE("of replicas") {
    consumer = [&](children& top) {
      return top.replicas<parser>({.id = "parsers", .replicas = 4}, &today);
    };
  }
  SUBCASE("behind a guard") {
    consumer = [&](children& top) {
      return top.guard({.id = "guard", .breaker = no_backoff}, plain(top));
    };
  }
  SUBCASE("of an actor that the consumer asks") {
    consumer = [&](children& top) { return top.add<asking_parser>("asker", plain(top)); };
  }
  SUBCASE("of an actor that the consumer asks through a guard") {
    consumer = [&](children& top) {
      return top.add<asking_parser>("asker",
                                    top.guard({.id = "guard", .breaker = no_backoff}, plain(top)));
    };
  }
  SUBCASE("of an actor to which the consumer delegates") {
    consumer = [&](children& top) { return top.add<delegating_parser>("front", plain(top)); };
  }
  SUBCASE("in a continuation") {
    consumer = [&](children& top) { return top.add<continuing_parser>("front", plain(top)); };
  }
  s.plant([&](children& top) {
    queue = top.queue<job>({.id = "jobs", .retry = {1s, 1s, 3}}, consumer(top));
  });

  for (int i = 1; i <= 50; ++i) s.run.send(queue, job{-i});
  for (int i = 0; i < 10; ++i) {
    s.run.send(queue, job{i});
    s.run.advance(500ms);
    REQUIRE(s.tree->up());
    CHECK(today.handled.contains(i));
  }
  CHECK(metrics::value(s.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 50);
}

TEST_CASE("a durable consumer that throws at a delivery serves its key's next request at once") {
  stage s;
  s.store.write_always();
  diary today;
  ref<paid> queue, accounts;
  s.plant([&](children& top) {
    accounts = top.keyed<durable_parser>("accounts", &today);
    queue = top.queue<paid>({.id = "jobs", .retry = {10ms, 10ms, 20}}, accounts);
  });
  s.run.send(queue, paid{"ann", -1});
  s.run.advance(1s);
  CHECK(metrics::value(s.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 1);
  CHECK(s.run.ask(accounts, paid{"ann", 1}, 10ms));
}

TEST_CASE("a consumer's crashes outside deliveries still count against its supervisor") {
  stage s;
  s.store.write_always();
  diary today;
  ref<job> queue, direct;
  s.plant([&](children& top) {
    direct = top.add<asking_parser>("asker", top.add<parser>("parser", &today));
    queue = top.queue<job>("jobs", direct);
  });
  for (int i = 0; i < 2; ++i) {
    CHECK(s.run.ask(queue, job{1}));
    s.run.advance(10ms);
    CHECK_FALSE(s.run.ask(direct, job{-1}));
  }
  CHECK(s.until([&] { return s.tree->ended().has_value(); }));
}

TEST_CASE("a delivery that another delivery's crash interrupts uses no attempt") {
  works<job> w{{.retry = {1s, 1s, 2}}};
  w.today.takes = 10ms;
  w.today.next = {how::fails};
  w.put({1});
  w.run.advance(100ms);
  w.today.next = {how::hangs, how::crashes};
  REQUIRE(w.until([&] { return w.today.log.size() == 2; }));
  w.put({2});
  w.run.advance(5s);
  CHECK(w.today.handled == std::multiset{1, 2});
}
