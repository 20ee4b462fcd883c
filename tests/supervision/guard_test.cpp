// SPDX-License-Identifier: BSD-3-Clause
// Asks that may fail: `children::guard`.
#include "stage.hpp"

#include <doctest/doctest.h>

#include <coppice/actors/metrics.hpp>

#include <deque>
#include <random>

using namespace coppice;
using namespace stage;

namespace {

struct receipt {
  int number;
};
struct charge {
  int number = 0;
  using reply = receipt;
};
/// May be asked twice.
struct look_up {
  static constexpr bool idempotent = true;
  int number = 0;
  using reply = receipt;
};
/// Only if it says so itself.
struct fetch {
  bool harmless = false;
  bool idempotent() const { return harmless; }
  using reply = receipt;
};
struct remark {
  int number;
};

enum class how : std::uint8_t { well, not_yet, refuses, crashes, hangs, drops };

/// What becomes of the next asks; when there is no more, all goes well.
struct book {
  diary log;
  std::deque<how> next;
  milliseconds takes{0};
  int inside = 0, most_inside = 0;
};

class bank : public actor<interleaved<charge>, interleaved<look_up>, interleaved<fetch>, remark> {
 public:
  explicit bank(book* b) : book_(b) { b->inside = 0; }
  task<result<receipt>> on(const charge& c) { return serve(c.number); }
  task<result<receipt>> on(const look_up& l) { return serve(l.number); }
  task<result<receipt>> on(const fetch&) { return serve(0); }
  void on(const remark& r) { book_->log.add("remark " + std::to_string(r.number)); }

 private:
  task<result<receipt>> serve(int number) {
    const how today = book_->next.empty() ? how::well : book_->next.front();
    if (!book_->next.empty()) book_->next.pop_front();
    book_->log.add(std::to_string(number));
    book_->most_inside = std::max(book_->most_inside, ++book_->inside);
    if (book_->takes > 0ms || today == how::hangs) {
      auto working = pause(today == how::hangs ? 1h : book_->takes);
      co_await working;
    }
    --book_->inside;
    if (today == how::not_yet) co_return retry_later("it is closed");
    if (today == how::refuses) co_return fail("no money");
    if (today == how::crashes) throw std::runtime_error("boom");
    co_return receipt{number};
  }
  book* book_;
};

/// `/shop/bank`, and a guard before it.
struct guarded_bank : world {
  explicit guarded_bank(guard_options spec = {}, std::uint64_t seed = 1) : world(seed) {
    spec.id = "guard";
    open([this, spec](children& s) {
      s.spec() = patient({});
      all = s.guard(spec, s.add<bank>("bank", &papers));
    });
  }
  template <class E>
  std::string ask(E event, milliseconds deadline = 5s) {
    const auto r = run.ask(all, std::move(event), deadline);
    return r ? "receipt " + std::to_string(r->number) : r.error().message();
  }
  std::string code(charge c = {}, milliseconds deadline = 5s) {
    const auto r = run.ask(all, c, deadline);
    return r ? "receipt" : std::string{name(r.error().code())};
  }

  book papers;
  bank::address all;
};

/// Asks the bank for whoever comes, and does not know how to try again.
class till : public actor<charge> {
 public:
  explicit till(ref<charge> to) : bank_(std::move(to)) {}
  task<result<receipt>> on(const charge& c) {
    auto asking = ask(bank_, c, 3s);
    auto r = co_await asking;
    co_return r;
  }

 private:
  ref<charge> bank_;
};

std::string refusal(const guard_options& spec) {
  const auto valid = validate(spec);
  return valid ? "" : valid.error().message();
}

}  // namespace

TEST_CASE("a guard answers like the actor behind it") {
  guarded_bank w;
  CHECK(w.all.path() == "/shop/guard");
  CHECK(w.ask(charge{7}) == "receipt 7");
  w.tell(w.all, remark{3});
  CHECK(w.papers.log.take() == "7, remark 3");
}

TEST_CASE("who asks through a guard need not know how to try again") {
  world w;
  book papers;
  papers.next = {how::not_yet, how::not_yet};
  ref<charge> front;
  w.open([&](children& shop) {
    const ref<charge> provider = shop.add<bank>("provider", &papers);
    const ref<charge> guarded =
        shop.guard({.id = "bank", .attempt_timeout = 2s, .max_in_flight = 16}, provider);
    front = shop.add<till>("till", guarded);
  });
  CHECK(w.run.ask(front, charge{5}, 5s)->number == 5);
}

TEST_CASE("a handler that says retry_later is asked again, within the deadline") {
  guarded_bank w;
  w.papers.next = {how::not_yet, how::not_yet};
  CHECK(w.ask(charge{1}) == "receipt 1");
  CHECK(w.papers.log.take() == "1, 1, 1");
  CHECK(metrics::value(w.run.system(), "coppice_guard_repeats_total", {{"guard", "/shop/guard"}}) ==
        2);

  w.papers.next.assign(9, how::not_yet);
  const std::string in_vain = w.ask(charge{2});
  CHECK(in_vain.starts_with("later: it was tried 4 times in "));
  CHECK(in_vain.ends_with("because it is closed"));
  CHECK(w.papers.log.take() == "2, 2, 2, 2");

  w.papers.next.assign(9, how::not_yet);
  CHECK(w.ask(charge{3}, 20ms) == "later: it is closed");  // the next pause would be too long
  CHECK(w.papers.log.take() == "3");
}

TEST_CASE("what a handler answers is the answer") {
  guarded_bank w;
  w.papers.next = {how::refuses};
  CHECK(w.ask(look_up{1}) == "failed: no money");
  CHECK(w.papers.log.take() == "1");
}

TEST_CASE("what may have been executed is asked again only if that does no harm") {
  guarded_bank w;
  w.papers.next = {how::crashes};
  CHECK(w.ask(charge{1}).starts_with("crashed: "));
  CHECK(w.papers.log.take() == "1");
  w.papers.next = {how::crashes};
  CHECK(w.ask(look_up{2}) == "receipt 2");
  CHECK(w.papers.log.take() == "2, 2");
  w.papers.next = {how::crashes};
  CHECK(w.ask(fetch{false}).starts_with("crashed: "));
  w.papers.next = {how::crashes};
  CHECK(w.ask(fetch{true}) == "receipt 0");
}

TEST_CASE("an event that crashes whoever handles it is tried twice, and costs no supervisor") {
  world w;
  book papers;
  papers.next.assign(9, how::crashes);
  ref<look_up> front;
  w.open(
      [&](children& s) { front = s.guard("guard", ref<look_up>{s.add<bank>("bank", &papers)}); });
  const auto r = w.run.ask(front, look_up{1}, 5s);
  REQUIRE_FALSE(r);
  CHECK(r.error().code() == errc::crashed);
  CHECK(papers.log.take() == "1, 1");
  papers.next.clear();
  CHECK(w.run.ask(front, look_up{2}, 5s));
}

TEST_CASE("after a try that may have been executed no later one says that it was not") {
  guarded_bank w;
  w.papers.next = {how::crashes, how::not_yet, how::not_yet, how::not_yet};
  const auto r = w.run.ask(w.all, look_up{1}, 5s);
  REQUIRE_FALSE(r);
  CHECK(r.error().code() == errc::crashed);
  CHECK(w.papers.log.take() == "1, 1, 1, 1");
}

TEST_CASE("a try that takes too long is given up, and the next one may be quick") {
  guarded_bank w{{.attempt_timeout = 200ms}};
  w.papers.next = {how::hangs};
  CHECK(w.ask(look_up{1}) == "receipt 1");
  w.papers.next = {how::hangs};
  CHECK(w.ask(charge{2}) == "timeout: no reply within the attempt timeout");
  CHECK(w.papers.log.take() == "1, 1, 2");
}

TEST_CASE("while all fail asks are refused at once, and one is let through now and then") {
  guarded_bank w{{.breaker = {.initial_delay = 1s, .max_delay = 30s, .max_attempts = 2}}};
  w.papers.next = {how::crashes, how::crashes, how::crashes, how::crashes};
  for (int i = 0; i < 3; ++i) CHECK(w.code() == "crashed");
  w.papers.log.take();
  const std::string refused = w.ask(charge{1});
  CHECK(refused.starts_with("parked: the breaker is open: 3 consecutive attempts have failed; "));
  CHECK(w.papers.log.take().empty());
  const auto is_open = [&w] {
    return metrics::value(w.run.system(), "coppice_guard_open", {{"guard", "/shop/guard"}});
  };
  CHECK(is_open() == 1);
  w.run.advance(1s);
  CHECK(w.code() == "crashed");
  CHECK(w.code() == "parked");
  w.run.advance(2s);
  CHECK(w.code() == "receipt");
  CHECK(w.code() == "receipt");
  CHECK(is_open() == 0);
  const auto logged = w.run.logged();
  CHECK(logged.size() == 2);
  CHECK(logged.at(0).find("the breaker has opened") != std::string::npos);
  CHECK(logged.at(1).find("the breaker has closed") != std::string::npos);
}

TEST_CASE("a guard may only limit, and neither repeat nor refuse") {
  guarded_bank w{{.retry = no_backoff, .breaker = no_backoff}};
  w.papers.next.assign(30, how::crashes);
  for (int i = 0; i < 30; ++i) CHECK(w.ask(look_up{i}).starts_with("crashed: "));
  CHECK(w.ask(look_up{30}) == "receipt 30");
}

TEST_CASE("as many asks are under way as may be, and the others wait in their order") {
  guarded_bank w{{.max_in_flight = 2}};
  w.papers.takes = 100ms;
  std::vector<testing::executor::question<charge>> asked;
  for (int i = 1; i <= 6; ++i) asked.push_back(w.run.begin_ask(w.all, charge{i}, 5s));
  w.run.run_until_idle();
  auto hasty = w.run.begin_ask(w.all, charge{7}, 50ms);
  w.run.advance(50ms);
  REQUIRE(hasty.answered());
  CHECK(hasty.take().error().code() == errc::expired);
  w.run.advance(1s);
  for (auto& a : asked) CHECK(a.answered());
  CHECK(w.papers.log.take() == "1, 2, 3, 4, 5, 6");
  CHECK(w.papers.most_inside == 2);
}

TEST_CASE("no more asks begin in a second than may") {
  guarded_bank w{{.per_second = 3}};
  std::vector<testing::executor::question<charge>> asked;
  for (int i = 1; i <= 7; ++i) asked.push_back(w.run.begin_ask(w.all, charge{i}, 10s));
  w.run.run_until_idle();
  CHECK(w.papers.log.take() == "1, 2, 3");
  w.run.advance(999ms);
  CHECK(w.papers.log.take().empty());
  w.run.advance(5ms);
  CHECK(w.papers.log.take() == "4, 5, 6");
  w.run.advance(1s);
  CHECK(w.papers.log.take() == "7");
}

TEST_CASE("whoever is next in line does not wait for one that gives up before") {
  guarded_bank w{{.per_second = 1}};
  CHECK(w.ask(charge{1}) == "receipt 1");
  auto hasty = w.run.begin_ask(w.all, charge{2}, 50ms);
  auto patient = w.run.begin_ask(w.all, charge{3}, 5s);
  w.run.advance(1'001ms);
  CHECK(hasty.take().error().code() == errc::expired);
  REQUIRE(patient.answered());
  CHECK(patient.take()->number == 3);
}

TEST_CASE("a cycle of asks through a guard is found") {
  struct around {
    ref<charge>* back;
    diary* log;
  };
  class loop : public actor<charge> {
   public:
    explicit loop(around a) : around_(a) {}
    task<result<receipt>> on(const charge& c) {
      auto asking = ask(*around_.back, c, 1s);
      auto r = co_await asking;
      around_.log->add(r ? "receipt" : std::string{name(r.error().code())});
      co_return receipt{1};
    }

   private:
    around around_;
  };
  world w;
  ref<charge> back;
  w.open([&](children& s) { back = s.guard("guard", s.add<loop>("loop", around{&back, &w.log})); });
  CHECK(w.run.ask(back, charge{}, 5s));
  CHECK(w.log.take() == "cycle");
}

TEST_CASE("work that is divided through a guard is no cycle") {
  struct below {
    ref<charge>* front;
  };
  /// Asks for one less, until there is nothing left.
  class divider : public actor<interleaved<charge>> {
   public:
    explicit divider(below b) : below_(b) {}
    task<result<receipt>> on(const charge& c) {
      if (c.number == 0) co_return receipt{0};
      auto asking = ask(*below_.front, charge{c.number - 1}, 1s);
      auto r = co_await asking;
      if (!r) co_return r.error();
      co_return receipt{r->number + 1};
    }

   private:
    below below_;
  };
  world w;
  ref<charge> front;
  till::address desk;
  w.open([&](children& s) {
    front = s.guard("guard", s.add<divider>("divider", below{&front}));
    desk = s.add<till>("till", front);
  });
  const auto r = w.run.ask(desk, charge{5}, 5s);
  REQUIRE(r);
  CHECK(r->number == 5);
}

TEST_CASE("an event that cannot be copied harms nobody else") {
  struct glass {
    glass(bool is_armed = false) : armed(is_armed) {}
    glass(const glass& other) : armed(other.armed) {
      if (armed) throw std::runtime_error("no copy");
    }
    glass(glass&&) noexcept = default;
    bool armed;
  };
  struct fragile {
    glass what;
    using reply = receipt;
  };
  class taker : public actor<fragile> {
   public:
    receipt on(const fragile&) { return {1}; }
  };
  world w;
  ref<fragile> front;
  w.open([&](children& s) { front = s.guard("guard", ref<fragile>{s.add<taker>("taker")}); });
  const auto r = w.run.ask(front, fragile{glass{true}}, 5s);
  REQUIRE_FALSE(r);
  CHECK(r.error().message().starts_with("failed: the event's copy constructor has thrown"));
  CHECK(w.run.ask(front, fragile{}, 5s));
}

TEST_CASE("a guard that is told to stop waits for what is under way") {
  guarded_bank w{{.max_in_flight = 1}};
  w.papers.takes = 1s;
  auto first = w.run.begin_ask(w.all, charge{1}, 5s),
       second = w.run.begin_ask(w.all, charge{2}, 5s);
  w.run.run_until_idle();
  w.stop();
  w.run.advance(10ms);
  REQUIRE(second.answered());
  CHECK(second.take().error().code() == errc::stopped);
  w.run.advance(1s);
  REQUIRE(first.answered());
  CHECK(first.take()->number == 1);
}

TEST_CASE("when a guard ends, those who wait there are told") {
  guarded_bank w{{.max_in_flight = 1}};
  w.papers.takes = 1s;
  auto first = w.run.begin_ask(w.all, charge{1}, 5s),
       second = w.run.begin_ask(w.all, charge{2}, 5s);
  w.run.run_until_idle();
  kill(w.all);
  w.run.run_until_idle();
  REQUIRE(first.answered());
  CHECK(first.take().error().code() == errc::unanswered);
  REQUIRE(second.answered());
  CHECK(second.take().error().code() == errc::stopped);
  CHECK(w.ask(charge{3}) == "receipt 3");  // it has been restarted
}

TEST_CASE(
    "each ask through a guard ends once, in time, and none is executed twice that must not be") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random{seed};
    guarded_bank w{{.retry = {.initial_delay = 10ms, .max_delay = 100ms, .max_attempts = 4},
                    .attempt_timeout = random() % 2 ? 80ms : 0ms,
                    .breaker = {.initial_delay = 50ms, .max_delay = 200ms, .max_attempts = 5},
                    .max_in_flight = static_cast<std::uint32_t>(random() % 4),
                    .per_second = random() % 2 ? 0u : 60u},
                   seed};
    w.papers.takes = 5ms;
    struct open_question {
      testing::executor::question<charge> asked;
      milliseconds until;
    };
    std::vector<open_question> all;
    for (int i = 0; i < 200; ++i) {
      w.papers.next.clear();
      for (int n = 0; n < 8; ++n) {
        const auto dice = random() % 10;
        w.papers.next.push_back(dice < 5   ? how::well
                                : dice < 8 ? how::refuses
                                : dice < 9 ? how::crashes
                                           : how::hangs);
      }
      const milliseconds deadline{1 + random() % 400};
      all.push_back({w.run.begin_ask(w.all, charge{i}, deadline), w.run.now() + deadline + 1ms});
      w.run.advance(milliseconds{random() % 20});
      for (open_question& q : all)
        if (q.until < w.run.now()) REQUIRE(q.asked.answered());
    }
    w.run.advance(1s);
    std::map<std::string, int> times;
    for (const std::string& line : w.papers.log.lines()) ++times[line];
    for (const auto& [number, n] : times) CHECK(n == 1);
    w.papers.next.clear();
    CHECK(w.ask(charge{1'000}) == "receipt 1000");
  }
}

TEST_CASE("a guard's spec that makes no sense is refused with what to change") {
  CHECK(refusal({.id = "g"}).empty());
  CHECK(refusal({.id = "g", .retry = no_backoff, .breaker = no_backoff}).empty());
  CHECK(refusal({}).find("has no id") != std::string::npos);
  CHECK(refusal({.id = "g", .retry = {.initial_delay = 0ms}})
            .find("guard \"g\": its retry has an `initial_delay`") != std::string::npos);
  CHECK(refusal({.id = "g", .breaker = {.max_attempts = 0}})
            .find("its breaker has a `max_attempts` of 0") != std::string::npos);
  CHECK(refusal({.id = "g", .attempt_timeout = -1ms})
            .find("`attempt_timeout` is -1 ms: choose 1 ms") != std::string::npos);
  CHECK(refusal({.id = "g", .max_in_flight = 70'000})
            .find("`max_in_flight` is 70000: choose 1 to 60000") != std::string::npos);
  CHECK(refusal({.id = "g", .per_second = 200'000}).find("choose 1 to 100000") !=
        std::string::npos);
  world w;
  w.open([](children& s) { s.guard("guard", ref<charge>{}); });
  CHECK(w.ended().find("the ref is empty") != std::string::npos);
}
