// SPDX-License-Identifier: BSD-3-Clause
// What a queue promises while chance kills, stalls, cuts off, drains and restarts the nodes that
// hand its events out, and takes their store away; and that each rule which keeps a promise is
// needed for it.
#include "ledger.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <map>
#include <set>

using namespace simulated_ledger;

namespace {

constexpr int keys = 6;

struct paid {
  static constexpr std::string_view name = "test.paid";
  std::string account;
  int number = 0;
  bool slow = false;  ///< takes a second, and does not fail
  static constexpr auto key = &paid::account;
  using reply = done;
};
struct statement {
  static constexpr std::string_view name = "test.statement";
  std::string account;
  static constexpr auto key = &statement::account;
  using reply = book;
};

/// Fails now and then.
class payee : public durable<book, paid, statement> {
 public:
  explicit payee(testing::simulation* run) : run_(run) {}
  task<result<done>> on(const paid& p) {
    if (!p.slow && run_->any(4) == 0) co_return fail("not today");
    if (!p.slow && run_->any(6) == 0) co_return retry_later("it is closed");
    if (p.slow || run_->any(3) == 0) {
      auto working = pause(p.slow ? 1s : std::chrono::milliseconds{run_->any(15)});
      co_await working;
    }
    change().entries.push_back(p.number);
    co_return done{};
  }
  book on(const statement&) { return state(); }

 private:
  testing::simulation* run_;
};

/// Any lane may have it, and the first node has none.
struct job {
  static constexpr std::string_view name = "test.job";
  int number = 0;
  using reply = done;
};
class worker : public actor<interleaved<job>> {
 public:
  worker(testing::simulation* run, std::map<int, int>* handled) : run_(run), handled_(handled) {}
  task<result<done>> on(const job& j) {
    if (run_->any(5) == 0) co_return fail("not today");
    auto working = pause(std::chrono::milliseconds{run_->any(15)});
    co_await working;
    ++(*handled_)[j.number];
    co_return done{};
  }

 private:
  testing::simulation* run_;
  std::map<int, int>* handled_;
};

struct put_now {
  int key;
};
/// Puts one event after another for each key, the next one when it knows of the last.
class payer : public actor<put_now> {
 public:
  payer(ref<paid> to, ref<job> jobs, std::vector<std::set<int>>* put, int* last, std::string* why)
      : to_(std::move(to)), jobs_(std::move(jobs)), put_(put), last_(last), why_(why) {}
  void on(const put_now& p) {
    if (p.key == 0) send(jobs_, job{-1});  // nobody promises anything for that
    for (int i = 0; i < 3; ++i) {
      const int job_number = ++*last_;
      ask(jobs_, job{job_number}, 20s).then([this, job_number](const result<done>& r) {
        if (r) put_->back().insert(job_number);
        else if (why_->empty()) *why_ = r.error().message();
      });
    }
    if (std::exchange(busy_[p.key], true)) return;
    const int number = ++*last_;
    ask(to_, paid{std::to_string(p.key), number}, 20s)
        .then([this, p, number](const result<done>& r) {
          busy_[p.key] = false;
          if (r) (*put_)[static_cast<std::size_t>(p.key)].insert(number);
          else if (why_->empty()) *why_ = r.error().message();
        });
  }

 private:
  ref<paid> to_;
  ref<job> jobs_;
  std::vector<std::set<int>>* put_;
  int* last_;
  std::string* why_;
  bool busy_[keys]{};
};

struct totals {
  std::uint64_t extra_retries = 0;
  int put = 0, jobs = 0;
  int lost = 0, doubled = 0, disordered = 0, left_over = 0;
  std::string why{};
};

struct hurry {};
/// Keeps listing and retrying the waiting messages for as long as the load lasts. Its requests slow
/// the simulated store, and would keep the queues from draining in time.
class impatient_operator : public actor<hurry> {
 public:
  impatient_operator(ref<queue_question> office, totals* into)
      : office_(std::move(office)), totals_(*into) {}
  void started() { send_every("round", 300ms, hurry{}); }
  void on(const hurry&) {
    using enum detail::queue_call::verb;
    if (--rounds_left_ == 0) cancel("round");
    for (const auto what : {locate, retry_waiting})
      ask(office_, queue_question{.queue = "payments", .what = what, .filter = {.limit = 10}}, 2s)
          .then([this](const result<detail::queue_report>& report) {
            if (report) totals_.extra_retries += report->changed;
          });
  }

 private:
  ref<queue_question> office_;
  totals& totals_;
  int rounds_left_ = 30;
};

totals play(std::uint64_t seed, bool has_operator = false) {
  std::vector<std::set<int>> put(keys + 1);  // the last one's are jobs
  std::map<int, int> handled;
  int last = 0;
  totals t;
  ref<paid> payments[3];
  ref<statement> statements[3];
  ref<job> jobs[3];
  testing::simulation* run = nullptr;
  const queue_options spec{
      .id = "payments",
      .retry = {.initial_delay = 20ms, .max_delay = 400ms, .max_attempts = 1'000},
      .max_in_flight = 8,
      .attempt_timeout = 2s};
  ledger l{seed,
           {"alpha", "beta", "gamma"},
           [&](testing::simulated_node& n, children& bank) {
             const auto payees = bank.keyed<payee>(
                 {.id = "payees", .child = {.backoff = {.initial_delay = 1ms, .max_delay = 50ms}}},
                 &l.run);
             statements[n.index()] = payees;
             payments[n.index()] = bank.queue<paid>(spec, payees);
             queue_options others = spec;
             others.id = "jobs";
             others.role = "back";
             jobs[n.index()] =
                 bank.queue(others, ref<job>{bank.add<worker>("worker", &l.run, &handled)});
           },
           {{"beta", {"back"}}, {"gamma", {"back"}}}};
  run = &l.run;
  // Only the first node puts, and it goes on: what it is told is known.
  const auto from = run->operator[](0).system().spawn<payer>({.id = "payer"}, payments[0], jobs[0],
                                                             &put, &last, &t.why);
  if (coppice::system& first = (*run)[0].system(); has_operator)
    first.spawn<impatient_operator>({.id = "operator"}, first.spawn<queue_office>({.id = "office"}),
                                    &t);
  int left = 900;
  std::function<void()> ask = [&] {
    (*run)[0].run().send(from, put_now{static_cast<int>(run->any(keys))});
    if (--left > 0) run->after(10ms, ask);
  };
  ask();
  while (left > 0) {
    make_trouble(l);
    run->advance(std::chrono::milliseconds{500 + run->any(1'500)});
    if (run->any(3)) run->advance_until([&] { return run->all_up(); }, 10s);
  }
  run->mend();
  l.store.outage(false);
  run->start();
  run->advance_until([&] { return run->all_up(); }, 20s);
  run->advance(45s);  // the backlog takes up to 30 s
  for (int k = 0; k < keys; ++k) {
    auto asked = (*run)[0].run().begin_ask(statements[0], statement{std::to_string(k)}, 10s);
    REQUIRE(run->advance_until([&] { return asked.answered(); }, 11s));
    const auto all = asked.take();
    REQUIRE(all);
    std::map<int, int> times;
    int before = 0;
    for (const int n : all->entries) {
      t.doubled += ++times[n] == 2;
      t.disordered += n < before;
      before = n;
    }
    for (const int n : put[static_cast<std::size_t>(k)]) t.lost += times[n] == 0;
    t.put += static_cast<int>(put[static_cast<std::size_t>(k)].size());
  }
  t.jobs = static_cast<int>(put.back().size());
  for (const int n : put.back()) t.lost += handled[n] == 0;
  // A release note that comes late stays until its partition is opened again.
  for (const auto& [key, value] : l.store.records().all())
    t.left_over += key.starts_with("q/") && key.find("/r/") == std::string::npos;
  for (auto& j : jobs) j = {};
  for (auto& p : payments) p = {};
  for (auto& s : statements) s = {};
  return t;
}

/// With this rule left out a promise is broken in one of some runs.
bool is_needed(bool detail::fault_switches::*rule,
               const std::function<bool(const totals&)>& broken) {
  return some_seed_fails_without(rule, [&](std::uint64_t seed) { return broken(play(seed)); });
}

/// A node loses the store while each key has one message in flight, receives a second one for each,
/// and is killed. A third message then gets the sequence number of the second, which was never
/// committed. Returns how many of the third messages the consumers have missed.
int lost_after_uncommitted_enqueue() {
  constexpr int accounts = 24;  // enough for some to have partition and consumer on different nodes
  ref<paid> payments[3];
  ref<statement> statements;
  ledger l{1, {"alpha", "beta", "gamma"}, [&](testing::simulated_node& n, children& bank) {
             const auto payees = bank.keyed<payee>("payees", &l.run);
             payments[n.index()] = bank.queue<paid>("payments", payees);
             if (n.index() == 0) statements = payees;
           }};
  const auto pay_all = [&](std::size_t from, int number) {
    l.run.run_on(from, [&](testing::simulated_node& n) {
      for (int k = 0; k < accounts; ++k)
        n.run().begin_ask(payments[from], paid{std::to_string(k), number, true});
    });
  };
  l.store.lose_one_reply_in(0);
  l.run.advance(2s);
  pay_all(0, 1);
  l.run.advance(500ms);
  l.store.outage("beta", true);
  pay_all(1, 2);
  l.run.advance(3s);
  payments[1] = {};
  l.run.end(1, testing::crash::killed);
  pay_all(0, 3);
  l.run.advance(20s);
  int lost = 0;
  for (int k = 0; k < accounts; ++k) {
    auto asked = l.run[0].run().begin_ask(statements, statement{std::to_string(k)});
    REQUIRE(l.run.advance_until([&] { return asked.answered(); }, 11s));
    const std::vector<int> entries = asked.take().value().entries;
    lost += std::count(entries.begin(), entries.end(), 3) == 0;
  }
  for (auto& p : payments) p = {};
  statements = {};
  return lost;
}

constexpr int poison_job = 0, healthy_jobs = 10, most_deaths = 8;

struct poison_outcome {
  bool dying = false;
  int deaths = 0, dead_letters = 0;
  std::set<int> handled{};
};

/// Asks the test to kill its process when it receives the poison message.
class fragile_worker : public actor<job> {
 public:
  explicit fragile_worker(poison_outcome* outcome) : outcome_(outcome) {}
  task<done> on(const job& j) {
    outcome_->dying = j.number == poison_job;
    auto working = pause(500ms);
    co_await working;
    outcome_->handled.insert(j.number);
    co_return done{};
  }

 private:
  poison_outcome* outcome_;
};

/// Enqueues a poison message ahead of healthy ones, and restarts the node each time that it dies.
poison_outcome play_poison() {
  poison_outcome outcome;
  ref<job> jobs;
  ledger l{1, {"alpha"}, [&](testing::simulated_node&, children& bank) {
             jobs = bank.queue("jobs", ref<job>{bank.add<fragile_worker>("worker", &outcome)});
           }};
  l.store.lose_one_reply_in(0);
  l.run.run_on(0, [&](testing::simulated_node& n) {
    for (int number = poison_job; number <= healthy_jobs; ++number) n.run().send(jobs, job{number});
  });
  while (outcome.deaths < most_deaths && l.run.advance_until([&] { return outcome.dying; }, 30s)) {
    l.run.advance(100ms);  // the healthy messages are committed by then
    jobs = {};
    l.run.end(0, testing::crash::killed);
    outcome.dying = false;
    ++outcome.deaths;
    l.run.start(0);
  }
  for (const auto& [key, value] : l.store.records().all())
    outcome.dead_letters += key.starts_with("q/") && key.find("/d/") != std::string::npos;
  jobs = {};
  return outcome;
}

}  // namespace

TEST_CASE("whatever befalls nodes and store, each event is handled once, in its key's order" *
          seeds::suite()) {
  const seeds all{2, 1'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const bool has_operator = seed % 2 == 0;
    const totals t = play(seed, has_operator);
    CAPTURE(seed);
    CHECK((t.extra_retries > 0) == has_operator);
    CAPTURE(t.why);
    CHECK(t.put > 100);
    CHECK(t.jobs > 2'000);
    CHECK(t.lost == 0);
    CHECK(t.doubled == 0);
    CHECK(t.disordered == 0);
    CHECK(t.left_over == 0);
  }
}

TEST_CASE("without knowing what was delivered, events are handled twice") {
  CHECK(is_needed(&detail::fault_switches::deduplicate_deliveries,
                  [](const totals& t) { return t.doubled > 0; }));
}

TEST_CASE(
    "a delivery that does not wait for the partition's commit makes a later message get lost") {
  CHECK(lost_after_uncommitted_enqueue() == 0);
  const planted_fault planted{&detail::fault_switches::settle_first};
  CHECK(lost_after_uncommitted_enqueue() > 0);
}

TEST_CASE("without knowing what was put, events are there twice") {
  CHECK(is_needed(&detail::fault_switches::deduplicate_requests,
                  [](const totals& t) { return t.doubled > 0; }));
}

TEST_CASE("a message that kills its process becomes a dead letter, and the others are handled") {
  const poison_outcome outcome = play_poison();
  CHECK(outcome.deaths == 4);  // one raises the suspicion, and three confirm it
  CHECK(outcome.dead_letters == 1);
  CHECK(outcome.handled.size() == healthy_jobs);
}

TEST_CASE("without suspecting messages after a death, a poison message causes a crash loop") {
  const planted_fault planted{&detail::fault_switches::suspect_after_death};
  const poison_outcome outcome = play_poison();
  CHECK(outcome.deaths == most_deaths);
  CHECK(outcome.dead_letters == 0);
  CHECK(outcome.handled.empty());
}
