// SPDX-License-Identifier: BSD-3-Clause
// What a queue keeps when its process dies. A death is a copy of the store, from which another
// system goes on.
#include "durable_stage.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <algorithm>
#include <map>
#include <set>

using namespace groups_tools;
using namespace coppice;

namespace {

struct balance {
  int sum = 0;
  std::vector<int> numbers{};
};
struct paid {
  static constexpr std::string_view name = "test.paid";
  std::string account;
  int number = 0;
  static constexpr auto key = &paid::account;
  using reply = done;
};
struct show {
  std::string account;
  static constexpr auto key = &show::account;
  using reply = balance;
};

class account : public durable<balance, paid, show> {
 public:
  explicit account(std::deque<bool>* well) : well_(well) {}
  result<done> on(const paid& p) {
    const bool well = well_->empty() || well_->front();
    if (!well_->empty()) well_->pop_front();
    if (!well) return fail("not today");
    change().sum += 1;
    change().numbers.push_back(p.number);
    return done{};
  }
  balance on(const show&) { return state(); }

 private:
  std::deque<bool>* well_;
};

struct bank : stage {
  explicit bank(const store::table& left = {}) {
    store.all = left;
    store.write_always();
    plant([&](children& all) {
      const auto accounts = all.keyed<account>("accounts", &well);
      look = accounts;
      payments = all.queue<paid>(
          {.id = "payments", .retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 9}},
          accounts);
    });
  }
  std::vector<int> numbers(const std::string& of) { return run.ask(look, show{of})->numbers; }

  std::deque<bool> well;
  ref<show> look;
  ref<paid> payments;
};

/// Handles what it is given, and remembers; some hang, as what kills a process does in effect.
struct job {
  static constexpr std::string_view name = "test.job";
  int number = 0;
  using reply = done;
};
class hangs : public actor<interleaved<job>> {
 public:
  hangs(std::set<int>* seen, const std::set<int>* deadly) : seen_(seen), deadly_(deadly) {}
  task<done> on(const job& j) {
    seen_->insert(j.number);
    if (deadly_->contains(j.number)) {
      auto never = pause(1h);
      co_await never;
    }
    co_return done{};
  }

 private:
  std::set<int>* seen_;
  const std::set<int>* deadly_;
};
struct office : stage {
  office(const store::table& left, std::set<int> to_die_of) : deadly(std::move(to_die_of)) {
    store.all = left;
    store.write_always();
    plant([&](children& all) {
      jobs = all.queue({.id = "jobs", .attempt_timeout = 1h},
                       ref<job>{all.add<hangs>("h", &seen, &deadly)});
    });
  }
  std::set<int> seen;
  const std::set<int> deadly;
  ref<job> jobs;
};

std::size_t records_of(const store::table& all, std::string_view kind) {
  return static_cast<std::size_t>(
      std::count_if(all.all().begin(), all.all().end(), [&](const auto& one) {
        return one.first.starts_with("q/") && one.first.find(kind) != std::string::npos;
      }));
}

/// Whether an event is handled once by an account whose lane has died before it knew of that.
std::vector<int> after_a_lost_answer() {
  bank before;
  before.store.holds = true;
  auto asked = before.run.begin_ask(before.payments, paid{"ann", 7}, 5s);
  before.run.run_until_idle();
  // The lane's commits come first and third, the account's between.
  for (int i = 0; i < 2; ++i) {
    before.store.write_next();
    before.run.run_until_idle();
  }
  CHECK(asked.answered());
  CHECK(records_of(before.store.all, "/e/") == 1);
  bank after{before.store.all};
  after.run.advance(1s);
  CHECK(records_of(after.store.all, "/e/") == 0);
  return after.numbers("ann");
}

}  // namespace

TEST_CASE("events outlive their process") {
  std::set<int> all;
  for (int i = 0; i < 200; ++i) all.insert(i);
  office before{{}, all};
  for (const int i : all) REQUIRE(before.run.ask(before.jobs, job{i}, 5s));
  CHECK(before.seen.size() == 64);
  office after{before.store.all, {}};
  after.run.advance(1s);
  CHECK(after.seen == all);
  CHECK(records_of(after.store.all, "/e/") == 0);
}

TEST_CASE("an event that kills its process again and again is a dead letter, and no other is") {
  office first{{}, {3}};
  REQUIRE(first.run.ask(first.jobs, job{3}, 5s));
  for (int i = 10; i < 60; ++i) REQUIRE(first.run.ask(first.jobs, job{i}, 5s));
  store::table left = first.store.all;
  for (int death = 0; death < 3; ++death) {
    office next{left, {3}};
    CHECK(next.seen.contains(3));
    next.run.advance(1s);
    left = next.store.all;
  }
  office last{left, {3}};
  last.run.advance(1s);
  CHECK_FALSE(last.seen.contains(3));
  CHECK(records_of(last.store.all, "/d/") == 1);
  CHECK(records_of(last.store.all, "/e/") == 0);
}

TEST_CASE("an account handles each of its events once, though its lane hands them out again") {
  CHECK(after_a_lost_answer() == std::vector{7});
  const planted_fault without{&detail::fault_switches::deduplicate_deliveries};
  CHECK(after_a_lost_answer() == std::vector{7, 7});
}

TEST_CASE("an account's events keep their order over failures and deaths") {
  std::mt19937 random{11};
  for (int run = 0; run < 40; ++run) {
    store::table left;
    std::vector<int> put;
    int next = 0;
    for (int life = 0; life < 4; ++life) {
      bank b{left};
      for (int i = 0; i < 12; ++i) {
        for (int n = 0; n < 3; ++n) b.well.push_back(random() % 3 != 0);
        const int number = next++;
        if (b.run.ask(b.payments, paid{"ann", number}, 5s)) put.push_back(number);
        b.run.advance(std::chrono::milliseconds{random() % 900});
      }
      left = b.store.all;
    }
    bank end{left};
    end.run.advance(60s);
    REQUIRE(end.numbers("ann") == put);
  }
}

TEST_CASE("of many events that are in flight at each crash, only the poison is a dead letter") {
  std::set<int> all;
  for (int i = 0; i < 20; ++i) all.insert(i);
  office first{{}, all};
  for (const int i : all) REQUIRE(first.run.ask(first.jobs, job{i}, 5s));
  office second{first.store.all, all};
  second.run.advance(1s);
  CHECK(second.seen == all);  // one crash does not make them wait for each other
  store::table left = second.store.all;
  for (int death = 0; death < 2; ++death) {
    office next{left, {7}};
    next.run.advance(1s);
    CHECK(next.seen.contains(7));
    CHECK_FALSE(next.seen.contains(8));
    left = next.store.all;
  }
  office last{left, {7}};
  last.run.advance(1s);
  CHECK_FALSE(last.seen.contains(7));
  CHECK(last.seen.contains(19));
  CHECK(records_of(last.store.all, "/d/") == 1);
  CHECK(records_of(last.store.all, "/e/") == 0);
}
