// SPDX-License-Identifier: BSD-3-Clause
// Of a single no two begin a turn at the same time, while chance kills, stalls, cuts off, drains
// and restarts the nodes, and takes their store away.
#include <coppice/runtime/single/singleton.hpp>

#include "ledger.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

using namespace simulated_ledger;

namespace {

/// Of all machines: claims are compared with it, and not with each other.

struct turn_begins {
  std::chrono::microseconds at;
  std::uint64_t term;
  std::string node;
};

struct job {
  static constexpr std::string_view name = "test.job";
  using reply = done;
};
struct tick {};
class lonely : public singleton_actor<job, tick> {
 public:
  lonely(std::vector<turn_begins>* all, std::string node) : all_(all), node_(std::move(node)) {
    note();
  }
  void started() {
    note();
    send_every(7ms, tick{});
  }
  done on(const job&) { return note(), done{}; }
  void on(const tick&) { note(); }

 private:
  void note() { all_->push_back({world->now(), fencing_token(*this), node_}); }
  std::vector<turn_begins>* all_;
  std::string node_;
};

struct outcome {
  int disorder = 0;  ///< a turn of an older one after a newer one's
  int takeovers = 0, answered = 0;
};

/// Four of them, since each lives where its name says as long as that is possible.
constexpr int singles = 4;

/// Long enough that others take over.
void make_long_trouble(ledger& l) {
  const std::size_t node = 1 + l.run.any(2);
  const auto lasts = std::chrono::milliseconds{3'000 + l.run.any(10'000)};
  if (!l.run[node].running()) return;
  switch (l.run.any(4)) {
    case 0: l.run.stall(node, lasts); break;
    case 1:
      l.run.end(node, l.run.any(2) ? testing::crash::killed : testing::crash::powered_off);
      l.run.after(lasts, [&l, node] {
        if (!l.run[node].running()) l.run.start(node);
      });
      break;
    case 2: {
      auto drained = l.drain(node);
      l.run.advance(lasts);
      if (l.run[node].running() && !l.run[node].stalled()) l.drain(node, false);
      break;
    }
    default:
      l.run.cut(0, node);
      l.run.cut(node, 0);
      l.run.after(lasts, [&l] { l.run.mend(); });
  }
}

outcome play(std::uint64_t seed) {
  std::vector<turn_begins> all[singles];
  ref<job> refs[3];
  ledger l{seed, {"alpha", "beta", "gamma"}, [&](testing::simulated_node& n, children& top) {
             for (int i = 0; i < singles; ++i)
               refs[n.index()] =
                   top.singleton<lonely>("lonely-" + std::to_string(i), &all[i], n.name());
           }};
  outcome o;
  for (int i = 0; i < 25; ++i) {
    if (l.run.any(2)) make_trouble(l);
    else make_long_trouble(l);
    l.run.advance(std::chrono::milliseconds{500 + l.run.any(4'000)});
    if (l.run.any(3)) l.run.advance_until([&] { return l.run.all_up(); }, 10s);
  }
  l.run.mend();
  l.store.outage(false);
  // A stalled node may end when it resumes, and has to be started again.
  for (int round = 0; round < 2; ++round) {
    l.run.start();
    l.run.advance_until([&] { return l.run.all_up(); }, 20s);
  }
  l.run.advance(12s);
  for (std::size_t at = 0; at < 3; ++at) {
    REQUIRE(l.run[at].running());
    auto asked = l.run[at].run().begin_ask(refs[at], job{}, 10s);
    l.run.advance_until([&] { return asked.answered(); }, 11s);
    o.answered += asked.take().has_value();
  }
  for (const std::vector<turn_begins>& turns : all)
    for (std::size_t i = 1; i < turns.size(); ++i) {
      const turn_begins &before = turns[i - 1], &now = turns[i];
      o.disorder += now.term < before.term || (now.term == before.term && now.node != before.node);
      o.takeovers += now.node != before.node;
    }
  return o;
}

}  // namespace

TEST_CASE("whatever happens, the turns of a single are never those of two" * seeds::suite()) {
  const seeds all{2, 500};
  int takeovers = 0;
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const outcome o = play(seed);
    CHECK(o.disorder == 0);
    CHECK(o.answered == 3);
    takeovers += o.takeovers;
  }
  CHECK(takeovers > 0);
}

TEST_CASE("a single that begins turns after its claim has ended does so beside another one") {
  CHECK(some_seed_fails_without(&detail::fault_switches::end_with_lease,
                                [](std::uint64_t seed) { return play(seed).disorder > 0; }));
}
