// SPDX-License-Identifier: BSD-3-Clause

// What docs/concepts/monitoring.md shows.

#include <coppice/actors/log.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/time.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

using namespace std::chrono_literals;

namespace {

struct delivered {};
struct parcel {
  std::string id;
  using reply = delivered;
};
struct road {
  using reply = delivered;
};

class slow_road : public coppice::actor<road> {
 public:
  coppice::task<delivered> on(const road&) {
    auto way = pause(1500ms);
    co_await way;
    co_return delivered{};
  }
};

class courier : public coppice::actor<parcel> {
 public:
  explicit courier(coppice::ref<road> there) : there_(std::move(there)) {}

  coppice::task<coppice::result<delivered>> on(const parcel& p) {
    const auto begun = now(*this);
    auto driving = ask(there_, road{}, 1min);
    auto arrived = co_await driving;
    if (!arrived) {
      log(*this, coppice::log_level::warning, "turns back", {{"why", arrived.error()}});
      co_return arrived.error();
    }
    log(*this, "delivered", {{"parcel", p.id}, {"took", now(*this) - begun}});
    co_return delivered{};
  }

 private:
  coppice::ref<road> there_;
};

struct row {
  std::string key, value;
};
struct all_read {};

class cache : public coppice::actor<row, all_read> {
 public:
  void started() { ready(*this, false, "reads its rows"); }
  void on(const row& r) { rows_[r.key] = r.value; }
  void on(const all_read&) { ready(*this); }

 private:
  std::map<std::string, std::string> rows_;
};

}  // namespace

TEST_CASE("a courier's log, as its test sees it") {
  coppice::testing::executor run;
  auto there = run.system().spawn<slow_road>({.id = "road"});
  auto post = run.system().spawn<courier>({.id = "courier"}, there);
  CHECK(run.ask(post, parcel{"p17"}, 1min));
  CHECK(run.logged().back() == "info /courier#1 delivered parcel=p17 took=1501ms");
  run.system().stop(there);
  run.run_until_idle();
  CHECK_FALSE(run.ask(post, parcel{"two words"}, 1min));
  CHECK(run.logged().back() ==
        "warning /courier#1 turns back why=\"gone: the address has ended (at /road)\"");
}

TEST_CASE("a cache is ready when it has read its rows") {
  coppice::testing::executor run;
  auto rows = run.system().spawn<cache>({.id = "cache"});
  run.send(rows, row{"a", "b"});
  run.run_until_idle();
  CHECK(run.unready() == std::vector<std::string>{"/cache is not ready: reads its rows"});
  run.send(rows, all_read{});
  run.run_until_idle();
  CHECK(run.unready().empty());
}
