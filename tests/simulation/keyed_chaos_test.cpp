// SPDX-License-Identifier: BSD-3-Clause
// What durable actors promise while chance kills, stalls, cuts off, drains and restarts the nodes
// that serve them, and takes their store away; and that each rule which keeps a promise is needed
// for it.
#include "ledger.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

#include <functional>
#include <map>
#include <vector>

using namespace simulated_ledger;

namespace {

constexpr int keys = 6;

/// What all callers were told.
struct witness {
  struct one {
    std::string by;  ///< node and life: one sender
    int key;
    bool answered = false;
  };
  std::map<int, one> asked;
  std::map<int, std::vector<int>> confirmed;  ///< by key
  int last = 0;
  int failed = 0;  ///< at the node that nothing happens to
  int old_reads = 0;
  std::string first_failure{};
};

struct ask_now {
  int key;
  std::uint32_t takes_ms;
  bool reads;
};

/// One on each node.
class caller : public actor<ask_now> {
 public:
  caller(ref<note, read_all> to, witness* w, std::string who)
      : to_(std::move(to)), w_(w), who_(std::move(who)) {}
  void on(const ask_now& a) {
    const std::string in = std::to_string(a.key);
    if (a.reads) {
      ask(to_, read_all{in}, 20s)
          .then([this, before = w_->confirmed[a.key]](const result<book>& all) {
            if (!all) return fails(all.error());
            std::vector<bool> there(static_cast<std::size_t>(w_->last) + 1);
            for (const int n : all->entries) there.at(static_cast<std::size_t>(n)) = true;
            for (const int n : before)
              if (!there[static_cast<std::size_t>(n)]) return void(++w_->old_reads);
          });
      return;
    }
    const int number = ++w_->last;
    w_->asked[number] = {who_, a.key};
    ask(to_, note{in, number, a.takes_ms, number % 7 == 0}, 20s)
        .then([this, a, number](const result<noted>& done) {
          if (!done) return fails(done.error());
          w_->asked[number].answered = true;
          w_->confirmed[a.key].push_back(number);
        });
  }

 private:
  void fails(const error& why) {
    if (who_ != "alpha 1") return;
    if (w_->failed++ == 0) w_->first_failure = why.message();
  }
  ref<note, read_all> to_;
  witness* w_;
  std::string who_;
};

struct totals {
  int failed = 0, old_reads = 0;
  int lost = 0;  ///< were confirmed, and are not there
  int doubled = 0, disordered = 0;
  int left_over = 0;
  std::string why{};
};

totals play(std::uint64_t seed) {
  witness w;
  ledger l{seed, {"alpha", "beta", "gamma", "delta"}};
  int left = 1'200;
  ref<ask_now> callers[4];
  std::uint64_t lives[4]{};
  std::function<void()> ask = [&] {
    for (std::size_t at = 0; at < 4; ++at) {
      testing::simulated_node& n = l.run[at];
      if (!n.running() || n.stalled() || !l.accounts[at]) continue;
      if (lives[at] != n.life()) {
        lives[at] = n.life();
        callers[at] = n.system().spawn<caller>({.id = "caller"}, l.accounts[at], &w,
                                               n.name() + ' ' + std::to_string(n.life()));
      }
      const auto takes = l.run.any(3) ? 0 : static_cast<std::uint32_t>(l.run.any(15));
      n.run().send(callers[at],
                   ask_now{static_cast<int>(l.run.any(keys)), takes, l.run.any(4) == 0});
    }
    if (--left > 0) l.run.after(10ms, ask);
  };
  ask();
  while (left > 0) {
    make_trouble(l);
    l.run.advance(std::chrono::milliseconds{500 + l.run.any(1'500)});
    if (l.run.any(3)) l.run.advance_until([&] { return l.run.all_up(); }, 10s);
  }
  l.run.mend();
  l.store.outage(false);
  l.run.start();
  l.run.advance_until([&] { return l.run.all_up(); }, 20s);
  l.run.advance(21s);
  totals t;
  t.failed = w.failed;
  t.why = w.first_failure;
  t.old_reads = w.old_reads;
  for (int k = 0; k < keys; ++k) {
    const auto all = l.ask(0, read_all{std::to_string(k)});
    REQUIRE(all);
    std::map<int, int> times;
    std::map<std::string, int> last;
    for (const int n : all->entries) {
      t.doubled += ++times[n] == 2;
      int& before = last[w.asked[n].by];
      t.disordered += n < before;
      before = n;
    }
    for (const int n : w.confirmed[k]) t.lost += times[n] == 0;
  }
  for (std::size_t at = 0; at < 4; ++at) {
    const detail::group_state s = l.state_at(at);
    t.left_over += static_cast<int>(s.in_hand + s.elsewhere + s.waiting);
  }
  for (auto& each : callers) each = {};
  return t;
}

/// With this rule left out a promise is broken in one of some runs.
bool is_needed(bool detail::fault_switches::*rule, int totals::*broken) {
  return some_seed_fails_without(rule, [&](std::uint64_t seed) { return play(seed).*broken > 0; });
}

}  // namespace

TEST_CASE("whatever befalls nodes and store, each confirmed change is there once and in order" *
          seeds::suite()) {
  const seeds all{4, 1'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const totals t = play(seed);
    CAPTURE(seed);
    CAPTURE(t.why);
    CHECK(t.failed == 0);
    CHECK(t.old_reads == 0);
    CHECK(t.lost == 0);
    CHECK(t.doubled == 0);
    CHECK(t.disordered == 0);
    CHECK(t.left_over == 0);
  }
}

TEST_CASE("without knowing what was executed, asks that are sent again change things twice") {
  CHECK(is_needed(&detail::fault_switches::deduplicate_requests, &totals::doubled));
}

TEST_CASE("without confirming what a read says, some say what is no longer so") {
  CHECK(is_needed(&detail::fault_switches::confirm_reads, &totals::old_reads));
}

TEST_CASE("without asking one node at a time for a key, asks overtake each other, and fail") {
  CHECK(is_needed(&detail::fault_switches::one_place_at_a_time, &totals::failed));
}
