// SPDX-License-Identifier: BSD-3-Clause
// A seed generates chains of payments between durable actors, and the faults that they meet. Each
// effect must be applied once, and a refused turn must leave nothing.
#include "money_actors.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <cstdio>

using namespace generated;
using namespace generated::money;

namespace {

class bank {
 public:
  explicit bank(std::uint64_t seed)
      : random_(seed),
        has_failures_(!random_.one_in(3)),
        has_singleton_(random_.one_in(4)),
        trees_(2 + random_.below(4)),
        to_(trees_.size()),
        store_{{.seed = seed,
                .max_latency = random_.one_in(3) ? 10ms : 2ms,
                .lose_one_reply_in = has_failures_ && random_.one_in(3) ? 20U : 0U,
                .batching = coppice::testing::store_batching{}}},
        run_{simulated(seed)} {}

  std::map<std::string, std::string> play() {
    run_.start();
    run_.advance_until([this] { return run_.all_up(); }, 10s);
    run_.advance(1s);
    for (int round = 0; round < 4; ++round) {
      pay_for(random_.up_to(200ms));
      const millis lasts = disturb();
      pay_for(300ms);
      run_.advance(lasts + random_.up_to(1s));
      pay_for(50ms);
    }
    return settle();
  }

 private:
  struct open_question {
    payment* of;
    std::size_t node;
    coppice::testing::executor::question<pay> asked;
  };

  void pay_for(millis time) {
    for (const auto end = run_.now() + time; run_.now() < end; run_.advance(random_.up_to(80ms)))
      run_.run_on(random_.below(trees_.size()), [this](coppice::testing::simulated_node& n) {
        for (std::size_t i = random_.below(3); i < 3; ++i) submit(n);
      });
  }
  void submit(coppice::testing::simulated_node& n) {
    if (n.index() == stopping_) return;
    payment& x = all_.add_root(n.name() + '#' + std::to_string(n.life()));
    const addresses& to = to_[n.index()].at(x.group);
    const pay event{x.key, x.number};
    if (x.by == way::send) return n.run().send(to.actors, event);
    const ref<pay> target = x.by == way::ask       ? ref<pay>{to.actors}
                            : x.by == way::enqueue ? to.queue
                                                   : to.desk;
    open_.push_back({&x, n.index(), n.run().begin_ask(target, event, deadline)});
  }
  void take_replies(std::size_t node, bool is_ending) {
    for (open_question& each : open_) {
      if (each.node == node && is_ending) each.of->is_abandoned = true;
      if (each.node != node || !each.asked.answered()) continue;
      const result<done> reply = each.asked.take();
      each.of->is_acknowledged = reply.has_value();
      each.of->is_refused = !reply && reply.error().code() == coppice::errc::failed;
      each.of = nullptr;
    }
    std::erase_if(open_,
                  [&](const open_question& x) { return !x.of || (is_ending && x.node == node); });
  }

  /// Its clients stop first, and the payments continue on the other nodes.
  void restart(std::size_t node) {
    stopping_ = node;
    run_.shut_down(node);
    pay_for(300ms);
    run_.advance_until([this, node] { return !run_[node].running(); }, 30s);
    stopping_.reset();
    run_.start(node);
  }
  /// Returns how long the fault lasts. A restart or a pause of up to 3 s is no failure.
  millis disturb() {
    const std::size_t node = random_.below(trees_.size());
    const std::size_t other = (node + 1 + random_.below(trees_.size() - 1)) % trees_.size();
    const millis lasts = 300ms + random_.up_to(2'700ms);
    const std::size_t what = random_.below(has_failures_ ? 6 : 2);
    if (what == 0) {
      restart(node);
    } else if (what == 1) {
      run_.stall(node, lasts);
    } else if (what == 2) {
      using enum coppice::testing::crash;
      run_.end(node, random_.one_in(3) ? powered_off : killed);
      run_.after(lasts, [this, node] { run_.start(node); });
    } else if (what <= 4) {
      run_.cut(node, other);
      if (what == 4) run_.cut(other, node);
      run_.after(lasts, [this] { run_.mend(); });
    } else {
      const std::string name = run_[node].name();
      const auto outage = [this, name, is_for_all = random_.one_in(2)](bool on) {
        if (is_for_all) store_.outage(on);
        else store_.outage(name, on);
      };
      outage(true);
      run_.after(lasts, [outage] { outage(false); });
    }
    return lasts;
  }

  /// What is missing may still arrive, so only the last check counts.
  std::map<std::string, std::string> settle() {
    std::map<std::string, std::string> findings;
    for (int round = 0, clean = 0; round < 24 && clean < 2; ++round) {
      run_.advance(round < 4 ? 3s : 15s);
      for (std::size_t node = 0; node < trees_.size(); ++node) take_replies(node, false);
      const std::optional<std::vector<statement>> found = statements();
      if (found) findings = all_.check(*found);
      else findings = {{"the statements cannot be read", ""}};
      if (!open_.empty()) findings["a request has no reply"] = std::to_string(open_[0].of->number);
      clean = findings.empty() ? clean + 1 : 0;
      if (findings.contains("applied twice") || findings.contains("overtaken") ||
          findings.contains("a failed turn is applied"))
        break;
    }
    return findings;
  }
  std::optional<std::vector<statement>> statements() {
    std::vector<coppice::testing::executor::question<get_statement>> asked;
    run_.run_on(0, [&](coppice::testing::simulated_node& n) {
      for (std::size_t group = 0; group < groups; ++group)
        for (int key = 0; key < (is_singleton(group) ? 1 : 3); ++key)
          asked.push_back(n.run().begin_ask(to_[0].at(group).actors,
                                            get_statement{'k' + std::to_string(key)}, deadline));
    });
    std::vector<statement> all;
    for (auto& each : asked) {
      run_.advance_until([&each] { return each.answered(); }, deadline + 1s);
      const auto reply = each.take();
      if (!reply) return std::nullopt;
      all.push_back(*reply);
    }
    return all;
  }

  bool is_singleton(std::size_t group) const { return has_singleton_ && group == 1; }
  void build(coppice::children& top, node_addresses& to) {
    for (std::size_t group = groups; group-- > 0;) {
      const std::string id = std::to_string(group);
      addresses& made = to.at(group);
      if (is_singleton(group)) made.actors = top.singleton<account>("money-" + id, &all_, &to);
      else made.actors = top.keyed<account>("money-" + id, &all_, &to);
      made.desk = top.replicas<desk>({.id = "desk-" + id}, ref<pay>{made.actors});
      made.queue = top.queue<pay>({.id = "queue-" + id}, made.desk);
    }
  }
  coppice::testing::simulation_options simulated(std::uint64_t seed) {
    coppice::testing::simulation_options all{.seed = seed, .nodes = {}};
    all.network.has_relays = seeds::has_relays(seed);
    for (std::size_t i = 0; i < trees_.size(); ++i)
      all.nodes.push_back("node-" + std::to_string(i));
    all.network.short_writes = 0;  // a handshake treats one as a failed connection
    if (seeds::replaying()) all.tell = [](const std::string& line) { std::puts(line.c_str()); };
    all.on_start = [this](coppice::testing::simulated_node& n) {
      planted_fault::apply_to(n.system());
      store_.connect(n);
      const auto builder = [this, i = n.index()](coppice::children& top) { build(top, to_[i]); };
      n.plant(trees_[n.index()].emplace(n.system(), "app", builder).root());
    };
    all.on_end = [this](coppice::testing::simulated_node& n) {
      take_replies(n.index(), true);
      trees_[n.index()].reset();
      to_[n.index()] = {};
    };
    return all;
  }

  random_source random_;
  const bool has_failures_, has_singleton_;
  payments all_{random_, has_failures_};
  std::vector<std::optional<coppice::supervised_tree>> trees_;
  std::vector<node_addresses> to_;
  std::vector<open_question> open_;
  std::optional<std::size_t> stopping_;
  coppice::testing::memory_store store_;
  coppice::testing::simulation run_;  ///< last, because its nodes use the members above
};

}  // namespace

TEST_CASE(
    "each payment is applied once, through restarts, kills, pauses, cut links and store outages" *
    seeds::suite()) {
  const seeds all{10, 5'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    std::string faults;
    for (const auto& [rule, first] : bank{seed}.play()) faults += "\n  " + rule + ": " + first;
    if (!faults.empty())
      FAIL_CHECK("seed " << seed << " (replay it with COPPICE_SEED=" << seed << "):" << faults);
  }
}

TEST_CASE("payments go wrong without the rollback, the derived keys or the numbered sends") {
  using switches = coppice::detail::fault_switches;
  for (const planted_fault::rule off :
       {&switches::undo_failed_turns, &switches::derive_request_keys,
        &switches::number_one_way_messages})
    CHECK(some_seed_fails_without(off,
                                  [](std::uint64_t seed) { return !bank{seed}.play().empty(); }));
}
