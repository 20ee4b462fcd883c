// SPDX-License-Identifier: BSD-3-Clause
// The stack of a throw in the first report of its site.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/capture_budget_private.hpp>
#include <coppice/actors/detail/throw_stack_private.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/crash/throw_sites_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

[[gnu::noinline]] void look_up_missing_key() { ++std::map<int, int>{}.at(1); }
[[gnu::noinline]] void throw_a_number() { throw 7; }

template <class F>
std::exception_ptr thrown_by(const F& code) {
  try {
    code();
  } catch (...) {
    return std::current_exception();
  }
  return nullptr;
}

struct nothing {};
struct run_now {
  std::function<void()> code;
  using reply = nothing;
};
struct run_later {
  std::function<void()> code;
  using reply = nothing;
};
struct runner : actor<run_now, run_later> {
  nothing on(const run_now& x) {
    x.code();
    return {};
  }
  task<nothing> on(const run_later& x) {
    auto nested = after_a_pause(x);
    co_await nested;
    co_return nothing{};
  }
  task<> after_a_pause(const run_later& x) {
    auto paused = pause(1ms);
    co_await paused;
    x.code();
  }
};

struct crash_log : observer {
  void on_crash(const crash_report& report) noexcept override {
    why = report.reason.why();
    sites.report(why, {});
  }
  template <class E>
  std::string stack_after(const E& event) {
    testing::executor run{0, {.watch = this}};
    REQUIRE_FALSE(run.ask(run.system().spawn<runner>({.id = "runner"}), event));
    return written();
  }
  std::string written() {
    sites.flush(1min);
    return std::exchange(text, {});
  }

  cause_ptr why;
  std::string text;
  detail::throw_sites sites{[this](const std::string& report) { text = report; }};
};

bool names(const std::string& stack, const char* function) {
  return stack.find(function) != std::string::npos;
}

}  // namespace

TEST_CASE("only the first report of each throw site has its stack") {
  crash_log reports;
  for (const bool is_first : {true, false}) {
    CHECK(names(reports.stack_after(run_now{look_up_missing_key}), "missing_key") == is_first);
    CHECK(names(reports.stack_after(run_now{throw_a_number}), "throw_a_number") == is_first);
  }
}

TEST_CASE("an exception keeps its stack through nested coroutines") {
  CHECK(names(crash_log{}.stack_after(run_later{look_up_missing_key}), "missing_key"));
}

TEST_CASE("a report never has the stack of another exception") {
  crash_log reports;
  SUBCASE("one that was thrown in between") {
    std::exception_ptr first;
    std::thread{[&first] { first = thrown_by(look_up_missing_key); }}.join();
    const std::string stack = reports.stack_after(run_now{[&first] {
      thrown_by(throw_a_number);
      std::rethrow_exception(first);
    }});
    CHECK(names(stack, "missing_key"));
    CHECK_FALSE(names(stack, "throw_a_number"));
  }
  SUBCASE("one that had the same address") {
    const std::string stack = reports.stack_after(run_now{[] {
      thrown_by(throw_a_number);
      std::rethrow_exception(std::make_exception_ptr(7));
    }});
    CHECK(stack.empty());
  }
  SUBCASE("one that is further down the chain of causes") {
    REQUIRE_FALSE(reports.stack_after(run_now{throw_a_number}).empty());
    crash_log other;
    other.sites.report(make_cause("failed", {}, 0, reports.why), "failed");
    CHECK(other.written() == "failed");
  }
}

TEST_CASE("a loop of throws captures few stacks, and every exception is destroyed") {
  struct counted_error {
    std::shared_ptr<int> alive;
  };
  const auto alive = std::make_shared<int>();
  constexpr int throws = 2'000;
  int captured = 0;
  for (int i = 0; i < throws; ++i)
    if (!detail::stack_of(thrown_by([&alive] { throw counted_error{alive}; })).empty()) ++captured;
  CHECK(captured > 0);
  CHECK(captured < throws / 2);
  CHECK(alive.use_count() == 1);
  CHECK_FALSE(detail::stack_of(thrown_by(throw_a_number)).empty());
}

TEST_CASE("exceptions get no stack while too many are alive") {
  std::vector<std::exception_ptr> kept;
  const auto keep_one = [&kept] {  // each thread has a new budget
    std::thread{[&kept] { kept.push_back(thrown_by(throw_a_number)); }}.join();
    return !detail::stack_of(kept.back()).empty();
  };
  while (keep_one()) REQUIRE(kept.size() < 500);
  kept.clear();
  CHECK(keep_one());
}

TEST_CASE("the budget for captures is bounded for each source and in all, and returns") {
  using detail::capture_budget;
  capture_budget budget;
  std::size_t admitted = 0;
  for (std::uintptr_t source = 0; source < 100; ++source)
    for (int i = 0; i < 100; ++i) admitted += budget.admit(source, 1s) ? 1 : 0;
  CHECK(admitted == capture_budget::max_sources * capture_budget::captures_per_source);
  CHECK(budget.admit(99, 2s));
}

TEST_CASE("every report is written, and a bounded number get a stack on another thread") {
  std::size_t at_once = 0, later = 0;
  {
    detail::throw_sites sites{[&, caller = std::this_thread::get_id()](const std::string&) {
      ++(std::this_thread::get_id() == caller ? at_once : later);
    }};
    for (std::uintptr_t site = 1; site <= detail::throw_sites::max_sites + 5; ++site)
      sites.report(detail::with_stack(make_cause("x"), {site}), "x");
  }
  CHECK(later == detail::throw_sites::max_sites);
  CHECK(at_once == 5);
}
