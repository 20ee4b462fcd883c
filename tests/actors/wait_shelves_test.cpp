// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cell_waits.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <random>
#include <set>

using coppice::detail::tick;
using coppice::detail::wait_shelves;
using coppice::detail::waiting;

namespace {

/// Waits that belong to no cell.
struct shelved {
  ~shelved() {
    for (waiting& w : all) w.previous = nullptr;
  }
  waiting& add(std::uint32_t seq, tick until) {
    waiting& w = all.emplace_back();
    w.seq = seq;
    w.until = until;
    shelves.add(w, ++count);
    return w;
  }
  void finish(const waiting& w) {
    *w.previous = w.next;
    if (w.next) w.next->previous = w.previous;
    --count;
  }
  std::set<const waiting*> take_due(tick at) {
    waiting* first = nullptr;
    visited = shelves.take_due(at, first);
    std::set<const waiting*> due;
    for (const waiting* w = first; w; w = w->next, --count) due.insert(w);
    return due;
  }

  std::deque<waiting> all;
  wait_shelves shelves;
  std::uint32_t count = 0;
  std::size_t visited = 0;
};

}  // namespace

TEST_CASE("a wake visits few of 100,000 pending waits") {
  shelved s;
  for (std::uint32_t seq = 1; seq <= 100'000; ++seq) s.add(seq, seq == 777 ? 20 : 1'000);
  CHECK(s.take_due(10).empty());
  CHECK(s.visited == 1);
  CHECK(s.take_due(20).size() == 1);
  CHECK(s.visited < 50);
  CHECK(s.shelves.next() == 1'000);
}

TEST_CASE("a reply is found in a short chain, whatever the distance between the pending requests") {
  constexpr std::uint32_t pending = 10'000;
  for (const std::uint32_t distance : {1U, 2U, 100U, 1'024U, 16'384U, 65'536U}) {
    CAPTURE(distance);
    shelved s;
    for (std::uint32_t i = 1; i <= pending; ++i) s.add(i * distance, 1'000);
    std::size_t steps = 0;
    for (const waiting& w : s.all)
      for (const waiting* rest = &w; rest; rest = rest->next) ++steps;
    CHECK(steps < 3 * pending);
  }
}

TEST_CASE("whatever waits begin, finish and time out, the shelves agree with a map") {
  for (std::uint32_t seed = 1; seed <= 5; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    shelved s;
    std::map<std::uint32_t, const waiting*> model;
    for (std::uint32_t now = 1; now <= 2'000; ++now) {
      const bool is_pause = random() % 5 == 0, has_deadline = random() % 10 != 0;
      const auto until = static_cast<tick>(now + random() % 800);
      model[now] = &s.add(is_pause ? 0 : now, has_deadline ? until : 0);

      const auto seq = static_cast<std::uint32_t>(1 + random() % now);
      const auto answered = model.extract(seq);
      const waiting* const known = answered ? answered.mapped() : nullptr;
      REQUIRE(s.shelves.find(seq) == (known && known->seq ? known : nullptr));
      if (known) s.finish(*known);
      if (random() % 8 != 0) continue;

      const auto due = s.take_due(now);
      const tick next = s.shelves.next();
      for (const auto& [number, w] : model) {
        REQUIRE(due.contains(w) == (w->until && w->until <= now));
        if (w->until > now) REQUIRE((now < next && next <= w->until));
      }
      REQUIRE(std::erase_if(model, [&](auto& x) { return due.contains(x.second); }) == due.size());
    }
  }
}
