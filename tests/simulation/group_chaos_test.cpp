// SPDX-License-Identifier: BSD-3-Clause
// What groups promise while chance kills, stalls, cuts off, drains and restarts the nodes that run
// them, one at a time; and that each rule which keeps a promise is needed for it.
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include "office.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

using namespace simulated_office;

namespace {

struct totals {
  int asked = 0;
  int unanswered = 0;  ///< a second after their deadline
  int failed = 0;  ///< of those that may be handled twice
  int doubled = 0;  ///< of those that may not
  int lost = 0;  ///< of those: their askers were told that nobody knows
  int left_over = 0;  ///< in some group's hand when all is over
};

/// What befalls the nodes.
enum class troubles : std::uint8_t { all, restarts, kills };

/// Drained, stopped and started again.
void restart(office& o, std::size_t node) {
  auto drained = o.drain(node);
  o.run.advance_until([&] { return drained.answered(); }, 3s);
  o.run.stop(node, 1s);
  o.run.advance_until([&] { return !o.run[node].running(); }, 2s);
  o.run.start(node);
}

/// One of the nodes that run the group is in trouble, and is well again in the end.
void make_trouble(office& o, troubles which) {
  testing::simulation& run = o.run;
  const std::size_t node = 1 + run.any(run.size() - 1);
  if (which == troubles::restarts) return restart(o, node);
  const auto back = [&run, node] {
    if (!run[node].running()) run.start(node);
  };
  switch (which == troubles::kills ? 0 : run.any(7)) {
    case 0:
      run.end(node, testing::crash::killed);
      run.after(300ms, back);
      break;
    case 1:
      run.end(node, testing::crash::powered_off);
      run.after(1s, back);
      break;
    case 2: run.stall(node, 4s); break;
    case 3:
      run.cut(0, node);
      run.after(1500ms, [&run] { run.mend(); });
      break;
    case 4:
      run.cut(node, 0);
      run.after(1500ms, [&run] { run.mend(); });
      break;
    case 5: run.reset(0, node); break;
    default: restart(o, node);
  }
}

totals play(std::uint64_t seed, troubles which = troubles::all,
            const liveness_options& liveness = loopback_liveness) {
  office o{seed, {"desk", "beta", "gamma", "delta"}, liveness};
  totals t;
  std::vector<testing::executor::question<look_up>> harmless;
  std::vector<testing::executor::question<book>> others;
  std::function<void()> ask = [&] {
    for (int i = 0; i < 2; ++i, ++t.asked) {
      // Longer than it takes to give up a node that others still hear.
      harmless.push_back(
          o.begin(look_up{t.asked, static_cast<std::uint32_t>(o.run.any(20))}, 2500ms));
      others.push_back(o.begin(book{t.asked, static_cast<std::uint32_t>(o.run.any(20))}));
    }
    if (t.asked < 1'500) o.run.after(10ms, ask);
  };
  ask();
  while (t.asked < 1'500) {
    make_trouble(o, which);
    o.run.advance(2s);
    o.run.advance_until([&] { return o.run.all_up(); }, 10s);
    o.run.advance(200ms);
  }
  o.run.advance(6200ms);
  for (auto& a : harmless) {
    if (!a.answered()) ++t.unanswered;
    else if (!a.take()) ++t.failed;
  }
  for (auto& a : others) {
    if (!a.answered()) ++t.unanswered;
    else if (!a.take()) ++t.lost;
  }
  for (const auto& [number, times] : o.booked) t.doubled += times > 1;
  for (std::size_t i = 0; i < o.run.size(); ++i) {
    auto now = o.run[i].run().begin_ask(
        detail_ref::make<ref<detail::get_group_state>>(detail_ref::get(o.clerks[i])),
        detail::get_group_state{});
    REQUIRE(o.run.advance_until([&] { return now.answered(); }, 1s));
    const auto state = now.take();
    t.left_over += static_cast<int>(state->in_hand + state->elsewhere + state->waiting);
  }
  return t;
}

/// With this rule left out a promise is broken in one of some runs.
bool is_needed(bool detail::fault_switches::*rule, int totals::*broken) {
  return some_seed_fails_without(rule, [&](std::uint64_t seed) { return play(seed).*broken > 0; });
}

}  // namespace

TEST_CASE("whatever befalls one node at a time, groups keep what they promise" * seeds::suite()) {
  const seeds all{4, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const totals t = play(seed);
    CAPTURE(seed);
    CHECK(t.unanswered == 0);
    CHECK(t.failed == 0);
    CHECK(t.doubled == 0);
    CHECK(t.left_over == 0);
  }
}

TEST_CASE("without the rule that only what is harmless is sent again, orders are booked twice") {
  CHECK(is_needed(&detail::fault_switches::retry_only_idempotent, &totals::doubled));
}

TEST_CASE("without taking back what a silent node has, asks fail that need not") {
  // A bypass would take them back first.
  liveness_options liveness = loopback_liveness;
  liveness.bypass_after = liveness.bypass_busy_after = 0ms;
  CHECK(some_seed_fails_without(&detail::fault_switches::fail_over_from_silent,
                                [&](std::uint64_t seed) {
                                  if (play(seed, troubles::all, liveness).failed == 0) return false;
                                  const planted_fault none{nullptr};
                                  return play(seed, troubles::all, liveness).failed == 0;
                                }));
}

TEST_CASE("a node that is restarted in order costs nobody an answer, whatever was asked" *
          seeds::suite()) {
  const seeds all{4, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const totals t = play(seed, troubles::restarts);
    CAPTURE(seed);
    CHECK(t.unanswered + t.failed + t.doubled + t.left_over == 0);
    CHECK(t.lost == 0);
  }
}

TEST_CASE("without leaving in order it does") { CHECK(play(1, troubles::kills).lost > 0); }
