// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <cmath>
#include <limits>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include "keeper.hpp"
#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct visitor {
  std::chrono::milliseconds took;  // to look at the ticket
};
struct fire {};

// docs/concepts/monitoring.md shows it.
class gate : public coppice::actor<visitor, fire> {
 public:
  void on(const visitor& v) {
    took_.add(v.took);
    if (count_ == 2) full_.add();
    else inside_.set(++count_);
  }
  void on(const fire&) { throw std::runtime_error("fire"); }

 private:
  int count_ = 0;
  coppice::metrics::counter full_{"gate_refused_total", "Visitors refused.", {{"why", "full"}}};
  coppice::metrics::gauge inside_{"gate_inside", "Visitors inside."};
  coppice::metrics::histogram took_{"gate_check_seconds", "To look at one ticket."};
};

struct number {
  double n;
};

/// The reason why an actor of this class does not start.
template <class T>
std::string start_failure() {
  testing::executor run{1};
  const tools::kept<T> one{run.system(), {.at_once = false}};
  run.run_until_idle();
  return one.reports.text();
}

class misnamed : public actor<number> {
 public:
  void on(const number&) {}

 private:
  metrics::counter refused_{"hooks refused", "Hooks."};
};

/// Would make a series for each name that it is sent.
struct late {
  using reply = std::string;
};
class latecomer : public actor<late> {
 public:
  std::string on(const late&) {
    try {
      metrics::counter{"late_total", "Late."}.add();
    } catch (const std::logic_error& e) {
      return e.what();
    }
    return "it was made";
  }
};

/// Adds what is no number to each of its metrics.
class careless : public actor<number> {
 public:
  void on(const number& e) {
    counter_.add(e.n);
    gauge_.add(e.n);
    gauge_.set(e.n);
    histogram_.add(e.n);
  }

 private:
  metrics::counter counter_{"c_total", "C."};
  metrics::gauge gauge_{"g", "G."};
  metrics::histogram histogram_{"h", "H."};
};

/// Holds what it is told to hold.
class holder : public actor<number> {
 public:
  void on(const number& e) { held_.set(e.n); }

 private:
  metrics::gauge held_{"held", "What is held."};
};

/// One of more than a node has room for.
class crowded : public actor<number> {
 public:
  explicit crowded(const std::string& n)
      : counter_("c_total", "C.", {{"n", n}}),
        gauge_("g", "G.", {{"n", n}}),
        histogram_("h", "H.", {{"n", n}}) {}
  void on(const number& e) {
    counter_.add();
    gauge_.set(e.n);
    gauge_.add(1);
    histogram_.add(1s);
  }

 private:
  metrics::counter counter_;
  metrics::gauge gauge_;
  metrics::histogram histogram_;
};

}  // namespace

TEST_CASE("what an actor has counted stays over its restart, what it held does not") {
  testing::executor run{1};
  const tools::kept<gate> one{run.system()};
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "gate_refused_total", {{"why", "full"}}) == 0);
  for (int i = 0; i < 5; ++i) run.send(one.child(), visitor{2ms});
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "gate_refused_total", {{"why", "full"}}) == 3);
  CHECK(metrics::value(run.system(), "gate_inside") == 2);

  run.send(one.child(), fire{});
  run.run_until_idle();
  REQUIRE(one.reports.text().ends_with("started 2"));
  CHECK(metrics::value(run.system(), "gate_inside") == 0);
  for (int i = 0; i < 3; ++i) run.send(one.child(), visitor{2ms});
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "gate_refused_total", {{"why", "full"}}) == 4);
  CHECK(metrics::value(run.system(), "gate_check_seconds_count") == 8);
  CHECK(metrics::value(run.system(), "gate_check_seconds_sum").value() == doctest::Approx(0.016));
}

TEST_CASE("actors of one class count together, and a gauge is the sum of what each holds") {
  testing::executor run{1};
  const auto north = run.system().spawn<gate>({.id = "north"});
  const auto south = run.system().spawn<gate>({.id = "south"});
  for (int i = 0; i < 3; ++i) run.send(north, visitor{1ms});
  run.send(south, visitor{1ms});
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "gate_check_seconds_count") == 4);
  CHECK(metrics::value(run.system(), "gate_inside") == 3);
  run.system().stop(north);
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "gate_inside") == 1);
  testing::executor other{1};
  CHECK_FALSE(metrics::value(other.system(), "gate_inside"));
}

TEST_CASE("a wrong name fails the start of the actor with what to write") {
  const std::string text = start_failure<misnamed>();
  CHECK_MESSAGE(text.starts_with("start_failed: std::invalid_argument: no counter can be called "
                                 "\"hooks refused\": "),
                text);
  CHECK(text.find("; write \"hooks_refused_total\"") != std::string::npos);
}

TEST_CASE("a metric is made with its actor only") {
  const std::string said =
      "the metric late_total was created outside an actor's construction: make it a member "
      "of the actor that updates it";
  CHECK_THROWS_WITH_AS((metrics::counter{"late_total", "Late."}), said.c_str(), std::logic_error);
  testing::executor run{1};
  const auto one = run.system().spawn<latecomer>({.id = "one"});
  CHECK(run.ask(one, late{}).value() == said);
}

TEST_CASE("what is no number, or takes from a counter, is not added") {
  testing::executor run{1};
  const auto one = run.system().spawn<careless>({.id = "one"});
  const auto value = [&](const char* name) { return metrics::value(run.system(), name); };
  for (const double x : {2.0, std::nan(""), std::numeric_limits<double>::infinity(), -1.0})
    run.send(one, number{x});
  run.run_until_idle();
  CHECK(value("c_total") == 2);
  CHECK(value("g") == -1);
  CHECK(value("h_sum") == 1);
  CHECK(value("h_count") == 2);
}

TEST_CASE("a gauge shows exactly what is held, whatever has been held before or elsewhere") {
  testing::executor run{1};
  const auto one = run.system().spawn<holder>({.id = "one"});
  const auto other = run.system().spawn<holder>({.id = "other"});
  const auto hold = [&run](const auto& who, double n) {
    run.send(who, number{n});
    run.run_until_idle();
  };
  for (const double n : {0.3, 0.9, 1.1, 0.2, 0.0}) hold(one, n);
  CHECK(metrics::value(run.system(), "held") == 0);
  hold(other, 1);
  hold(one, 1e300);
  run.system().stop(one);
  run.run_until_idle();
  CHECK(metrics::value(run.system(), "held") == 1);
}

TEST_CASE("metrics for which there is no room work, and are not shown") {
  testing::executor run{1};
  for (int i = 0; i < 334; ++i) {
    const auto n = std::to_string(i);
    run.send(run.system().spawn<crowded>({.id = n}, n), number{5});
    run.run_until_idle();
  }
  CHECK(metrics::value(run.system(), "g", {{"n", "332"}}) == 6);
  CHECK(metrics::value(run.system(), "c_total", {{"n", "333"}}) == 1);
  CHECK_FALSE(metrics::value(run.system(), "g", {{"n", "333"}}));
  CHECK_FALSE(metrics::value(run.system(), "h_count", {{"n", "333"}}));
  CHECK(run.system().dead_letters() == dead_letter_counts{});
}
