// SPDX-License-Identifier: BSD-3-Clause

// A program that takes in all our names, beside libc's `log` and functions of its own.

#include <cmath>

#include <coppice/actors/log.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/time.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <limits>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace said {

int now() { return 17; }
bool ready() { return true; }

struct go {};
struct done {};
struct act {
  std::function<void()> what;
};

/// Does what a test wants done in an actor.
class speaker : public actor<go, act> {
 public:
  explicit speaker(std::function<void(speaker&)> what) : what_(std::move(what)) {}
  void on(const go&) { what_(*this); }
  void on(const act& a) { a.what(); }

 private:
  std::function<void(speaker&)> what_;
};

class physicist : public actor<go> {
 public:
  void on(const go&) {
    log(*this, "measured", {{"e", log(std::exp(1.0))}, {"mine", now()}, {"well", ready()}});
    ready(*this, now(*this) == std::chrono::steady_clock::time_point{}, "too early");
  }
};

std::vector<std::string> logged(std::function<void(speaker&)> what) {
  testing::executor run;
  run.send(run.system().spawn<speaker>({.id = "till"}, std::move(what)), go{});
  run.run_until_idle();
  return run.logged();
}

std::string line(std::function<void(speaker&)> what) {
  const auto all = logged(std::move(what));
  REQUIRE(all.size() == 1);
  return all[0];
}

/// Hears actors from a level on, and what became of them.
struct listener : observer {
  explicit listener(log_level from) { hear_from(from); }
  void on_log(const log_record& r) noexcept override { texts.emplace_back(r.text); }
  void on_readiness(const readiness& r) noexcept override { texts.emplace_back(r.why); }
  std::vector<std::string> texts;
};

}  // namespace said

using namespace said;

TEST_CASE("what an actor logs has its path, its incarnation and its fields") {
  const std::string id = "h17";
  CHECK(line([&](speaker& me) {
          log(me, "delivered",
              {{"hook", id}, {"took", 1500us}, {"tries", 3}, {"late", false}, {"share", 0.25f}});
        }) == "info /till#1 delivered hook=h17 took=1.5ms tries=3 late=false share=0.25");
  CHECK(line([](speaker& me) { log(me, log_level::error, "no paper"); }) ==
        "error /till#1 no paper");
}

TEST_CASE("with all names taken in, libc's log and a program's own now and ready go on working") {
  testing::executor run;
  run.send(run.system().spawn<physicist>({.id = "lab"}), go{});
  run.run_until_idle();
  CHECK(run.logged() == std::vector<std::string>{"info /lab#1 measured e=1 mine=17 well=true"});
  CHECK(run.unready() == std::vector<std::string>{"/lab is not ready: too early"});
}

TEST_CASE("a field takes each kind of text, number, duration, and an error") {
  const char* const nothing = nullptr;
  const error full{errc::overloaded, "too much"};
  CHECK(line([&](speaker& me) {
          log(me, "all",
              {{"view", std::string_view{"v"}},
               {"null", nothing},
               {"letter", 'x'},
               {"least", std::numeric_limits<std::int64_t>::min()},
               {"most", std::numeric_limits<std::uint64_t>::max()},
               {"byte", std::uint8_t{7}},
               {"nan", std::nan("")},
               {"hours", 2h},
               {"short", 250ns},
               {"none", 0s},
               {"ever", std::chrono::hours{1'000'000'000'000}},
               {"why", full}});
        }) ==
        "info /till#1 all view=v null=\"\" letter=x least=-9223372036854775808 "
        "most=18446744073709551615 byte=7 nan=nan hours=7200000ms short=0.00025ms none=0ms "
        "ever=3.6e+18ms why=\"overloaded: too much\"");
}

TEST_CASE("a value that looks like more than one is quoted, and a name is made one") {
  CHECK(line([](speaker& me) {
          log(me, "seen",
              {{"by", "me id=7"}, {"path", "C:\\x"}, {"said", "\"no\""}, {"a b=\"", 1}, {"", 2}});
        }) == R"(info /till#1 seen by="me id=7" path="C:\\x" said="\"no\"" a_b__=1 _=2)");
  CHECK(line([](speaker& me) {
          log(me, "two\nlines", {{"said", "a\nb"}});
        }) == R"(info /till#1 two\nlines said="a\nb")");
  CHECK(line([](speaker& me) {
          log(me, "twice", {{"n", 1}, {"n", 2}, {"n", 3}});
        }) == "info /till#1 twice n=1 n_=2 n__=3");
}

TEST_CASE("a record has a bounded length, whatever it is given, and tells what is missing") {
  const std::string much(1'000'000, 'x');
  const std::string text = line([&](speaker& me) { log(me, much, {{"body", much}, {"n", 1}}); });
  CHECK(text.size() < 3'000);
  CHECK(text.find("bytes left out") != std::string::npos);
  CHECK(text.ends_with(" n=1"));
  const std::string many = line([&](speaker& me) {
    log(me, "many",
        {{"1", 1}, {"2", 1}, {"3", 1}, {"4", 1}, {"5", 1}, {"6", 1}, {"7", 1}, {"8", 1}, {"9", 1},
         {"a", 1}, {"b", 1}, {"c", 1}, {"d", 1}, {"e", 1}, {"f", 1}, {"g", 1}, {"h", 1}, {"i", 1},
         {"j", 1}, {"k", 1}, {"l", 1}, {"m", 1}, {"n", 1}, {"o", 1}, {"p", 1}, {"q", 1}});
  });
  CHECK(many.ends_with(" o=1 fields_left_out=2"));
}

TEST_CASE("of a text that is too long as much is kept as the short ones beside it leave room") {
  const std::string much(3'000, 'x');
  const std::string text = line([&](speaker& me) {
    log(me, "failed", {{"why", much}, {"a", 1}, {"b", 2}, {"c", 3}, {"d", 4}, {"e", 5}});
  });
  CHECK(std::count(text.begin(), text.end(), 'x') > 2'300);
  CHECK(text.size() < 2'500);
}

TEST_CASE("a test keeps what an actor's own threads log, too" * doctest::test_suite("real_time")) {
  constexpr int each = 2'000;
  CHECK(logged([](speaker& me) {
          std::vector<std::thread> threads;
          for (int t = 0; t < 4; ++t)
            threads.emplace_back([&me] {
              for (int i = 0; i < each; ++i) log(me, "works");
            });
          for (std::thread& t : threads) t.join();
        }) == std::vector<std::string>(std::size_t{4} * each, "info /till#1 works"));
}

TEST_CASE("a long text beside short ones is kept whole as long as all of them fit") {
  const std::string address(2'000, 'a');
  CHECK(line([&](speaker& me) {
          log(me, "get", {{"url", address}, {"n", 1}});
        }) == "info /till#1 get url=" + address + " n=1");
}

TEST_CASE("a test's own observer hears what it wants to hear, and the test keeps the rest") {
  listener mine{log_level::warning};
  testing::executor run{0, {.watch = &mine}};
  const auto till = run.system().spawn<speaker>({.id = "till"}, [](speaker& me) {
    log(me, log_level::debug, "counts");
    log(me, log_level::warning, "short of change");
    log(me, log_level::off, "never");
    ready(me, false, "counts again");
  });
  run.send(till, go{});
  run.run_until_idle();
  CHECK(mine.texts == std::vector<std::string>{"short of change", "counts again"});
  CHECK(run.logged() ==
        std::vector<std::string>{"debug /till#1 counts", "warning /till#1 short of change"});
}

TEST_CASE("an observer that does not listen, or none, hears nothing of a log" *
          doctest::test_suite("real_time")) {
  listener deaf{log_level::off};
  for (observer* const watch : {static_cast<observer*>(nullptr), static_cast<observer*>(&deaf)}) {
    actor_runtime runtime{{.workers = 1, .watch = watch}};
    std::atomic<bool> said_so = false;
    const auto till = runtime.spawn<speaker>({.id = "till"}, [&said_so](speaker& me) {
      log(me, log_level::error, "no paper");
      log(me, log_level::off, "never");
      said_so = true;
      said_so.notify_all();
    });
    outside{runtime}.send(till, go{});
    said_so.wait(false);
  }
  CHECK(deaf.texts.empty());
}

TEST_CASE("in a test an actor's time is virtual: an hour passes at once, and the date with it") {
  using namespace std::chrono;
  testing::executor run;
  std::vector<steady_clock::time_point> steady;
  std::vector<system_clock::time_point> dates;
  const auto till = run.system().spawn<speaker>({.id = "till"}, [&](speaker& me) {
    steady.push_back(now(me));
    dates.push_back(wall_time(me));
  });
  const auto look = [&] {
    run.send(till, go{});
    run.run_until_idle();
  };
  look();
  run.advance(1h);
  look();
  run.wall_time(sys_days{2024y / 2 / 29} + 23h);
  look();
  run.advance(90min);
  look();
  CHECK(steady[1] - steady[0] == 1h);
  CHECK(steady[2] == steady[1]);
  CHECK(steady[3] - steady[0] == 150min);
  CHECK(dates[0] == sys_days{2020y / 1 / 1});
  CHECK(dates[1] - dates[0] == 1h);
  CHECK(dates[2] == sys_days{2024y / 2 / 29} + 23h);
  CHECK(dates[3] == sys_days{2024y / 3 / 1} + 30min);
  CHECK(run.wall_time() == dates[3]);
}

TEST_CASE("outside of tests an actor's time is the clocks'" * doctest::test_suite("real_time")) {
  actor_runtime runtime{{.workers = 1}};
  std::atomic<bool> looked = false;
  std::chrono::steady_clock::time_point steady;
  std::chrono::system_clock::time_point date;
  const auto before = std::chrono::steady_clock::now();
  const auto day_before = std::chrono::system_clock::now() - 24h;
  const auto till = runtime.spawn<speaker>({.id = "till"}, [&](speaker& me) {
    steady = now(me);
    date = wall_time(me);
    looked = true;
    looked.notify_all();
  });
  outside{runtime}.send(till, go{});
  looked.wait(false);
  CHECK(steady >= before);
  CHECK(steady <= std::chrono::steady_clock::now());
  CHECK(date > day_before);
}

TEST_CASE("an actor is not ready until it says so, or ends") {
  testing::executor run;
  const auto cache = run.system().spawn<speaker>(
      {.id = "cache"}, [](speaker& me) { ready(me, false, "fills its cache"); });
  const auto other = run.system().spawn<speaker>(
      {.id = "other"}, [n = 0](speaker& me) mutable { ready(me, n++ % 2 == 1, "waits"); });
  const auto pass = [&](const auto& to) {
    run.send(to, go{});
    run.run_until_idle();
  };
  CHECK(run.unready().empty());
  pass(cache);
  pass(other);
  CHECK(run.unready() == std::vector<std::string>{"/cache is not ready: fills its cache",
                                                  "/other is not ready: waits"});
  pass(other);
  CHECK(run.unready() == std::vector<std::string>{"/cache is not ready: fills its cache"});
  run.send(cache, act{[] { throw std::runtime_error("it broke"); }});
  run.run_until_idle();
  CHECK(run.unready().empty());
}

TEST_CASE("of many actors that are not ready some are named, and none is kept when it has ended") {
  testing::executor run;
  const auto kept = std::make_shared<int>(0);
  for (int i = 0; i < 1'000; ++i) {
    const auto x = run.system().spawn<speaker>({.id = "n" + std::to_string(i)},
                                               [kept](speaker& me) { ready(me, false); });
    run.send(x, go{});
    run.run_until_idle();
    if (i >= 50) run.system().stop(x);
    run.run_until_idle();
  }
  CHECK(kept.use_count() <= 151);
  const auto reasons = run.unready();
  REQUIRE(reasons.size() == 21);
  CHECK(reasons.front() == "/n0 is not ready");
  CHECK(reasons.back() == "30 more actors are not ready");
  CHECK(kept.use_count() <= 101);
}

TEST_CASE("of actors that have ended while they were not ready one is kept, though nobody asks") {
  testing::executor run;
  const auto kept = std::make_shared<int>(0);
  for (int i = 0; i < 50; ++i) {
    const auto x =
        run.system().spawn<speaker>({.id = "one"}, [kept](speaker& me) { ready(me, false); });
    run.send(x, go{});
    run.run_until_idle();
    run.system().stop(x);
    run.run_until_idle();
  }
  CHECK(kept.use_count() == 2);
}
