// SPDX-License-Identifier: BSD-3-Clause
// The pure rule, on a model of one worker whose handlers have known costs.
#include <coppice/actors/caf/fairness_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "seeds.hpp"

using namespace std::chrono_literals;
using coppice::detail::remaining_work;

namespace {

using rule = coppice::detail::fairness<std::size_t>;

struct model_actor {
  rule::duration cost{};  ///< of a handler
  std::vector<std::size_t> to{};  ///< a handler sends one message to each
  bool is_source = false;  ///< it always has work
  std::uint32_t slice = 64;
  std::uint32_t depth = 0;
  std::uint64_t handled = 0, lost = 0;
};

class model_worker {
 public:
  std::size_t add(model_actor actor) {
    actors.push_back(std::move(actor));
    return actors.size() - 1;
  }
  void add_sources(std::size_t count, rule::duration cost, const std::vector<std::size_t>& to,
                   std::uint32_t slice = 64) {
    for (; count > 0; --count) add({.cost = cost, .to = to, .is_source = true, .slice = slice});
  }

  /// Gives each actor a regular slice. Returns how long an unrelated actor waits meanwhile.
  rule::duration pass() {
    const rule::duration begin = now_;
    for (std::size_t i = 0; i < actors.size(); ++i) run_regular_slice(i);
    return now_ - begin;
  }
  rule::duration after_passes(std::uint32_t count) {
    while (--count > 0) pass();
    return pass();
  }
  std::uint64_t lost() const {
    std::uint64_t all = 0;
    for (const model_actor& each : actors) all += each.lost;
    return all;
  }

  std::vector<model_actor> actors;
  std::uint32_t capacity = 400;
  bool is_fair = true;

 private:
  bool has_backlog(const model_actor& a) const { return a.depth >= capacity / 4; }

  void run_regular_slice(std::size_t i) {
    const bool had_backlog = has_backlog(actors[i]);
    const rule::duration begin = now_;
    const std::uint32_t handled = run(i, actors[i].slice);
    if (had_backlog && !has_fed_backlog_) rule_.on_backlog_slice(i, now_ - begin);
    if (!rule_.is_active() || (!must_yield_ && now_ - last_round_ < 1ms)) return;
    rule_.begin_round(last_round_ = now_, {i, must_yield_ ? actors[i].slice - handled : 0});
    while (const auto next = rule_.next()) {
      const std::uint32_t count = run(next->actor, next->messages);
      const model_actor& a = actors[next->actor];
      rule_.on_slice_end(count,
                         has_backlog(a) ? remaining_work::backlog
                         : a.is_source  ? remaining_work::steady
                         : a.depth > 0  ? remaining_work::shrinking
                                        : remaining_work::none,
                         now_);
    }
  }

  std::uint32_t run(std::size_t i, std::uint32_t most) {
    model_actor& a = actors[i];
    must_yield_ = has_fed_backlog_ = false;
    std::uint32_t handled = 0;
    for (; handled < most && !must_yield_ && (a.is_source || a.depth > 0); ++handled) {
      if (a.depth > 0) --a.depth;
      ++a.handled;
      now_ += a.cost;
      for (const std::size_t to : a.to) send(to);
    }
    return handled;
  }

  void send(std::size_t to) {
    model_actor& a = actors[to];
    if (is_fair && has_backlog(a)) {
      has_fed_backlog_ = true;
      must_yield_ = rule_.on_backlog(to, to, true, now_) || must_yield_;
    }
    if (a.depth == capacity) ++a.lost;
    else ++a.depth;
  }

  rule rule_;
  rule::duration now_{}, last_round_{};
  bool must_yield_ = false, has_fed_backlog_ = false;
};

/// Many sources and a pipeline. For the messages of one source's handler, each stage takes less
/// time than that handler.
model_worker seeded_pipeline(std::uint64_t seed) {
  std::mt19937_64 random{seed};
  const auto between = [&](std::uint32_t low, std::uint32_t high) {
    return low + static_cast<std::uint32_t>(random() % (high - low + 1));
  };
  model_worker w;
  const rule::duration source_cost = 10us * (1U << between(0, 13));
  const std::uint32_t stages = between(1, 10), splits_before = between(0, stages - 1);
  const std::uint32_t parts = between(0, 1) == 0 ? 1 : between(2, 30);
  w.capacity = 4 * 64 * parts;  // a slice fills at most a quarter of a mailbox
  std::vector<std::size_t> to;
  for (std::uint32_t i = stages; i-- > 0;) {
    const rule::duration cost = source_cost * between(1, 95) / 100;
    const std::size_t stage = w.add({.cost = i >= splits_before ? cost / parts : cost, .to = to});
    to.assign(i == splits_before ? parts : 1, stage);
  }
  const std::uint32_t slice = between(1, 64);
  w.add_sources(between(300, 600) / slice, source_cost, to, slice);
  return w;
}

}  // namespace

TEST_CASE("stages that are cheaper than their sources lose nothing, in seeded pipelines") {
  const seeds all{12, 5'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    model_worker fair = seeded_pipeline(seed), unfair = seeded_pipeline(seed);
    unfair.is_fair = false;
    fair.after_passes(8 + fair.capacity / 100);
    unfair.after_passes(8 + fair.capacity / 100);
    CHECK(fair.lost() == 0);
    CHECK(unfair.lost() > 0);
  }
}

TEST_CASE("a slow receiver gets as much extra time as the other actors have used") {
  for (const rule::duration cost : {100us, 1'000us, 20'000us}) {
    model_worker w;
    const std::size_t slow = w.add({.cost = cost});
    w.add_sources(100, 10us, std::vector<std::size_t>(100, slow));
    const rule::duration others = 100 * 64 * 10us, extra = w.after_passes(4) - others - 64 * cost;
    CHECK(std::chrono::abs(extra - others) <= cost + others / 10);
    CHECK(w.lost() > 0);
  }
}

TEST_CASE("many slow receivers hardly delay other actors, and a cheap one among them keeps up") {
  const auto shape = [](bool is_fair) {
    model_worker w;
    w.is_fair = is_fair;
    const std::size_t cheap = w.add({.cost = 90ns});
    for (int i = 0; i < 50; ++i) w.add_sources(100, 100ns, {cheap, w.add({.cost = 1ms})});
    return w;
  };
  model_worker fair = shape(true), unfair = shape(false);
  // Their own regular slices take 99 % of a pass, and earn them almost nothing.
  const rule::duration usual = unfair.after_passes(10), of_sources = 50 * 100 * 64 * 100ns;
  CHECK(fair.after_passes(10) <= usual + usual / 15 + 15 * of_sources);
  CHECK(fair.actors[0].lost == 0);
}

TEST_CASE("a cheap receiver keeps up with a sender that is itself overloaded") {
  model_worker w;
  const std::size_t cheap = w.add({.cost = 90us});
  const std::size_t overloaded = w.add({.cost = 1ms, .to = std::vector<std::size_t>(10, cheap)});
  w.add_sources(200, 10us, {overloaded});
  w.after_passes(50);
  CHECK(w.actors[overloaded].lost > 0);
  CHECK(w.actors[cheap].lost == 0);
}

TEST_CASE("the sender of a slow receiver keeps its whole slices") {
  model_worker w;
  w.add_sources(2, 1ms, {w.add({.cost = 10ms})});
  w.after_passes(100);
  CHECK(w.actors[1].handled == 100 * 64);
}

TEST_CASE("backlogs that feed each other leave a sixteenth of the time to the run queue") {
  model_worker w;
  w.add({.cost = 200ns, .to = {1}, .depth = 200});
  w.add({.cost = 200ns, .to = {0}, .depth = 200});
  w.add_sources(1, 10us, {});
  w.pass();
  rule::duration took{};
  for (int i = 0; i < 5; ++i) took += w.pass();
  CHECK(took <= 6 * 16 * 64 * (10us + 400ns));
}

TEST_CASE("an actor that always has work gets no extra slices once its backlog is gone") {
  rule r;
  REQUIRE(r.on_backlog(1, 1U, true, 0ms));
  r.begin_round(0ms);
  REQUIRE(r.next());
  r.on_slice_end(1, remaining_work::steady, 1us);
  CHECK_FALSE(r.next());
  r.begin_round(1ms);
  CHECK_FALSE(r.is_active());
}

TEST_CASE("a sender that awaits room needs no extra slices, but the next sender does") {
  rule r;
  r.on_backlog(1, 1U, true, 0ms);
  r.on_paced(1);
  r.begin_round(0ms);
  CHECK_FALSE(r.next());
  CHECK(r.on_backlog(1, 1U, true, 0ms));
  r.begin_round(0ms);
  CHECK(r.next());
}

TEST_CASE("earlier work counts only for a receiver that has fallen behind since") {
  for (const rule::duration began : {0ms, 200ms}) {
    rule r;
    r.on_backlog(1, 1U, true, 100ms);
    r.on_earlier_work(50ms, began);
    rule::duration now = 300ms;
    for (r.begin_round(now); r.next();) r.on_slice_end(1, remaining_work::backlog, now += 1ms);
    CHECK(now - 300ms == (began == 0ms ? 253ms : 203ms));
  }
}

TEST_CASE("a worker tracks a bounded number of receivers, and releases them when it is idle") {
  const auto actor = std::make_shared<int>();
  coppice::detail::fairness<std::shared_ptr<int>> r;
  for (std::uint64_t id = 0; id < rule::max_receivers; ++id) r.on_backlog(id, actor, true, 0ms);
  CHECK(r.on_backlog(0, actor, true, 0ms));
  CHECK_FALSE(r.on_backlog(rule::max_receivers, actor, true, 0ms));
  r.clear();
  CHECK(actor.use_count() == 1);
}
