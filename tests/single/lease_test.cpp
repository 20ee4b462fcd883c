// SPDX-License-Identifier: BSD-3-Clause
// Of all processes that want to run a single one may at a time, whatever their clocks show.
#include <coppice/runtime/single/detail/lease.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <random>
#include <string>
#include <vector>

#include "golden_rows.hpp"

using namespace coppice::detail;

namespace {

constexpr lease_time lasts = 5'000;

/// A process, whose clock has a beginning and a speed of its own.
struct process {
  int number;
  double speed;
  lease_time shows;
  lease held;
  lease_time stands_still_until = 0;  ///< of the true time, as those below
  struct asked {
    lease::question what;
    lease_time arrives, returns;
    int tries;
    std::uint64_t version = 0;
    lease_record found{};
  };
  std::deque<asked> under_way{};

  lease_time clock(lease_time now) const {
    return shows + static_cast<lease_time>(std::floor(static_cast<double>(now) * speed));
  }
  bool may_run(lease_time now) const { return clock(now) < held.until(); }
};

struct world {
  explicit world(unsigned seed) : chance{seed} {
    for (int i = 0; i < 3; ++i) all.push_back(begun(i));
  }
  process begun(int number) {
    return {number, 0.95 + 0.05 * any(3), any(1'000'000),
            lease{"n" + std::to_string(number) + '#' + std::to_string(++lives), lasts}};
  }
  int any(int n) { return static_cast<int>(chance() % static_cast<unsigned>(n)); }

  void go_on(process& p) {
    for (process::asked& a : p.under_way) {
      if (a.arrives != now) continue;
      if (!a.what.writes) {
        a.version = version;
        a.found = record;
      } else if (a.what.seen == version) {
        a.version = version = ++last_version;
        record = a.what.record;
        terms.push_back(record.term);
      } else {
        a.version = 0;
      }
      if (a.tries > 0) {  // the answer is lost: the same is asked again
        --a.tries;
        a.arrives = now + 1 + any(800);
        a.returns = a.arrives + 1 + any(50);
      }
    }
    if (now < p.stands_still_until) return;
    while (!p.under_way.empty() && p.under_way.front().returns <= now) {
      const process::asked a = p.under_way.front();
      p.under_way.pop_front();
      if (a.what.writes) p.held.has_written(a.version, p.clock(now));
      else p.held.has_read(a.version, a.found, p.clock(now));
    }
    if (!p.under_way.empty()) return;
    if (const auto next = p.held.next(p.clock(now))) {
      const lease_time arrives = now + 1 + any(20);
      p.under_way.push_back({*next, arrives, arrives + 1 + any(20), any(10) == 0 ? 1 + any(2) : 0});
    }
  }

  std::minstd_rand chance;
  lease_time now = 0;
  std::uint64_t version = 0, last_version = 0;
  lease_record record{};
  std::vector<std::uint64_t> terms;
  int lives = 0;
  std::vector<process> all;
};

}  // namespace

TEST_CASE("two processes never may run a single at the same time, with clocks that drift apart") {
  int changes = 0;
  for (unsigned seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    world w{seed};
    int runs = -1;
    lease_time since = 0;
    for (; w.now < 120'000; ++w.now) {
      for (process& p : w.all) {
        if (w.any(20'000) == 0) p.stands_still_until = w.now + w.any(12'000);
        if (w.any(10'000) == 0) p.held.reaches(static_cast<std::uint32_t>(1 + w.any(3)));
        if (w.any(40'000) == 0) p = w.begun(p.number);  // killed, and started again
        w.go_on(p);
      }
      int may = 0;
      for (const process& p : w.all) {
        if (!p.may_run(w.now)) continue;
        ++may;
        changes += runs != p.number;
        runs = p.number;
        since = w.now;
      }
      if (may > 1 || w.now - since > 40'000) break;  // it is idle for long only if all stand still
    }
    REQUIRE(w.now == 120'000);
    CHECK(std::is_sorted(w.terms.begin(), w.terms.end()));
  }
  CHECK(changes > 100);
}

TEST_CASE("a single that is given back is taken at once") {
  lease first{"a", lasts}, second{"b", lasts};
  lease_time now = 1'000;
  first.next(now);
  first.has_read(0, {}, now);
  REQUIRE(first.next(now)->writes);
  first.has_written(7, now);
  CHECK(first.until() > now);
  CHECK(first.term() == 1);
  second.next(now);
  second.has_read(7, {"a", 1}, now);
  CHECK(second.until() == 0);
  CHECK_FALSE(second.next(now + 50));
  const lease::question back = first.give_back();
  CHECK(back.seen == 7);
  REQUIRE(second.next(now += 100));
  second.has_read(8, back.record, now);
  const auto takes = second.next(now);
  REQUIRE(takes);
  CHECK(takes->record.holder == "b");
  CHECK(takes->record.term == 2);
}

TEST_CASE(
    "a candidate that reaches more nodes asks for the lease, and gets it once it is released") {
  lease holder{"a", lasts}, candidate{"b", lasts};
  holder.reaches(1);
  holder.has_read(0, {}, 1);
  const lease_record held = holder.next(1).value().record;
  holder.has_written(7, 1);
  candidate.reaches(1);
  candidate.has_read(7, held, 1);
  candidate.has_read(8, held, 700);
  CHECK_FALSE(candidate.next(800).value().writes);
  candidate.reaches(2);
  candidate.has_read(8, held, 800);
  CHECK_FALSE(candidate.next(900).value().writes);  // the holder may have failed
  candidate.has_read(9, held, 1'400);
  const lease_record asked = candidate.next(1'400).value().record;
  CHECK(asked.holder == "a");
  candidate.has_written(10, 1'400);
  CHECK(candidate.until() == 0);

  holder.has_read(10, asked, 2'000);
  REQUIRE(holder.must_yield());
  CHECK(holder.next(2'000).value().record.holder == "a");  // it renews until it has stopped
  const lease_record released = holder.give_back().record;
  lease again{"a", lasts};
  again.reaches(1);
  again.has_read(11, released, 2'100);
  CHECK_FALSE(again.next(2'200).value().writes);
  candidate.has_read(11, released, 2'100);
  CHECK(candidate.next(2'100).value().record.holder == "b");
  again.has_read(11, released, 2'100 + lasts);  // the candidate has failed meanwhile
  CHECK(again.next(2'100 + lasts).value().writes);
}

TEST_CASE("a holder of an earlier release is not asked for its lease") {
  lease candidate{"b", lasts};
  candidate.reaches(3);
  candidate.has_read(7, {"a", 1, lasts}, 1);
  candidate.has_read(8, {"a", 1, lasts}, 1'300);
  CHECK_FALSE(candidate.next(1'400).value().writes);
}

TEST_CASE("a process that resumes after a takeover does not release its successor's lease") {
  lease old{"old", lasts};
  old.has_read(0, {}, 1);
  old.has_written(7, 1);
  SUBCASE("a successor has written") {
    old.has_read(8, {"new", 2, lasts}, 9'000);
    CHECK(old.give_back().seen == 7);
  }
  SUBCASE("only the reply to its own renewal was lost") {
    old.has_read(8, {"old", 1, lasts}, 2'000);
    CHECK(old.give_back().seen == 8);
  }
}

TEST_CASE("only an idle singleton's lease is revoked, and no late renewal lets it run again") {
  lease_time now = 0;
  held_lease held{"/shop/nightly/0", 1, [&now] { return now; }, true, 100};
  CHECK(held.enter());
  CHECK_FALSE(held.revoke());
  held.mark_idle();
  now = 100;
  SUBCASE("the singleton notices the expiry") { CHECK_FALSE(held.enter()); }
  SUBCASE("the watchdog notices it") { CHECK(held.revoke()); }
  held.until = 200;
  held.mark_idle();
  CHECK_FALSE(held.enter());
}

TEST_CASE("a lease keeps the key and the bytes that each release wrote") {
  coppice::store::table rows;
  golden_rows::load(rows, "lease-rows.txt");
  const auto reads = [&rows](const std::string& path, const lease_record& expected) {
    std::string value = rows.read({lease_key(path)}).value;
    const lease_record found = decode_lease(value);
    CHECK(found.holder == expected.holder);
    CHECK(found.term == expected.term);
    CHECK(found.lasts == expected.lasts);
    CHECK(found.reach == expected.reach);
    CHECK(found.wanted == expected.wanted);
    return value;
  };
  const lease_record wanted{"alpha#42", 7, 5'000, 1, 2};
  CHECK(reads("/shop/wanted/0", wanted) == encode_lease(wanted));
  reads("/shop/held/0", {"alpha#42", 1'790'000'000'000'000, 5'000});  // up to 0.7
  reads("/shop/released/0", {"", 7, 5'000});
  reads("/shop/early/0", {"alpha#42", 3, 0});  // builds before 0.2 stored no duration
}
