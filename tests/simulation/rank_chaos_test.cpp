// SPDX-License-Identifier: BSD-3-Clause
// Nodes with random ranks keep sending to every group. Nodes that join, pause, stop and are drained
// must lose nothing. After those events, and after crash loops and partitions, each group must end
// up on the best rank.
#include "placed_groups.hpp"
#include "seeds.hpp"

#include <random>

using namespace placed_groups;

namespace {

constexpr std::size_t node_count = 5;
constexpr std::uint64_t key_count = 6;
constexpr std::array ranked_kinds{plain_keys, durable_keys, plain_singleton, durable_singleton};

struct sent_messages {
  cluster_of_groups* in = nullptr;
  bool is_on = true;
  std::map<int, int> counts{};  ///< by sender
  std::set<std::pair<int, int>> expected{};  ///< one-way messages, and requests with a reply
  std::vector<std::string> failures{};
};

class sender : public actor<next_poll> {
 public:
  sender(sent_messages* all, std::size_t node)
      : all_(*all), node_(node), id_(static_cast<int>(all->counts.size()) + 1) {
    all_.counts[id_] = 0;
  }
  void started() { send_every(30ms, next_poll{}); }
  void on(const next_poll&) {
    if (!all_.is_on) return;
    testing::simulation& run = all_.in->run;
    const ref<job>& to = all_.in->refs[node_].at(ranked_kinds.at(run.any(ranked_kinds.size())));
    const int number = ++all_.counts[id_];
    const job next{"k" + std::to_string(run.any(key_count)), id_, number,
                   run.any(4) == 0 ? static_cast<int>(run.any(30)) : 0};
    if (run.any(2) == 0) {
      all_.expected.emplace(id_, number);
      return send(to, next);
    }
    ask(to, next, 30s).then([this, number](const result<receipt>& reply) {
      if (reply) all_.expected.emplace(id_, number);
      else all_.failures.push_back(reply.error().message());
    });
  }

 private:
  sent_messages& all_;
  const std::size_t node_;
  const int id_;
};

/// Each seed has at least two different ranks.
std::map<std::size_t, std::uint32_t> ranks_for(std::uint64_t seed) {
  std::mt19937_64 random{seed};
  std::map<std::size_t, std::uint32_t> ranks;
  for (std::size_t node = 1; node < node_count; ++node) ranks[node] = random() % 3;
  const std::size_t best = 1 + random() % 4;
  ranks[best] = 0;
  ranks[best % 4 + 1] = 1;
  return ranks;
}

class ranked_play {
 public:
  explicit ranked_play(std::uint64_t seed)
      : c_{{.seed = seed,
            .nodes = node_count,
            .optional = {node_count - 1},
            .stopping = millis{seed % 3 * 20},
            .add = [this](testing::simulated_node& n,
                          children& top) { top.add<sender>("sender", &sent_, n.index()); },
            .ranks = ranks_for(seed)}} {
    sent_.in = &c_;
  }

  void without_failures() {
    for (std::size_t node = 0; node + 1 < node_count; ++node)
      run_.after(millis{run_.any(2) * run_.any(1'500)}, [this, node] { run_.start(node); });
    run_.advance(5s);
    for (int round = 0; round < 6; ++round) {
      std::set<std::size_t> affected;
      for (std::uint64_t events = 1 + run_.any(3); events > 0; --events) {
        if (const std::size_t node = run_.any(node_count); affected.insert(node).second)
          change(node, affected);
        // The second range has the end of a probation.
        run_.advance(millis{run_.any(2) == 0 ? run_.any(10) : 900 + run_.any(400)});
      }
      run_.advance(6s);
      for (const kind of : {plain_keys, plain_singleton}) check_best_rank(of, false);
    }
    sent_.is_on = false;
    run_.advance(3s);
    for (const std::string& each : sent_.failures) fault("a request has failed: " + each);
    for (const kind of : {plain_keys, plain_singleton})
      if (c_.has_overlap(of)) fault(group_ids.at(of) + std::string{" had two instances at once"});
    check_messages();
  }

  void with_failures() {
    sent_.is_on = true;
    for (int i = 0; i < 3; ++i) {
      fail();
      run_.advance(millis{500 + run_.any(7'000)});
    }
    run_.mend();
    run_.advance(8s);  // for the restarts and the pauses that are under way
    for (std::size_t node = 0; node < node_count; ++node) {
      run_.start(node);
      if (drained_.erase(node) > 0) c_.drain(node, false);
    }
    if (!run_.advance_until([this] { return run_.all_up(); }, 30s)) fault("the nodes do not meet");
    sent_.is_on = false;
    // The longest probation that these failures can have caused.
    run_.advance(10s + std::min(1s * (1 << most_losses_), 256s));
    for (const kind of : ranked_kinds) check_best_rank(of, true);
  }

  std::vector<std::string> faults;

 private:
  void fault(const std::string& what) {
    if (faults.size() < 5) faults.push_back(std::to_string(c_.now().count()) + " ms: " + what);
  }
  bool is_host(std::size_t node) {
    return node != 0 && run_[node].running() && !drained_.contains(node);
  }

  void change(std::size_t node, const std::set<std::size_t>& affected) {
    bool may_leave = false;
    for (std::size_t other = 0; other < node_count; ++other)
      may_leave = may_leave || (is_host(other) && !affected.contains(other));
    if (!run_[node].running()) {
      run_.start(node);
    } else if (const std::uint64_t what = run_.any(4); what == 0 || node == 0 || !may_leave) {
      pause(node);
    } else if (what == 1) {
      run_.shut_down(node);
      drained_.erase(node);
    } else {
      const bool is_drained = drained_.erase(node) == 0 && drained_.insert(node).second;
      c_.drain(node, is_drained);
    }
  }

  /// Pauses that overlap last 3 s in all, because a hand-over waits only 4 s for silent nodes.
  void pause(std::size_t node) {
    if (c_.now() >= pauses_end_) pauses_end_ = c_.now() + 3s;
    run_.stall(node, std::min(millis{run_.any(3'000)}, pauses_end_ - c_.now()));
  }

  void fail() {
    std::size_t node = run_.any(node_count);
    while (run_.any(2) == 0 && (node == 0 || c_.rank_of(node) > 0)) node = run_.any(node_count);
    ++most_losses_;
    switch (run_.any(5)) {
      case 0: crash(node, 0ms, millis{run_.any(7'000)}); break;
      case 1: {
        const millis period{600 + run_.any(1'900)};
        for (int i = 0; i < 3; ++i) crash(node, i * period, millis{run_.any(500)});
        most_losses_ += 2;
        break;
      }
      case 2: run_.stall(node, millis{3'000 + run_.any(4'000)}); break;
      case 3: c_.cut(node, run_.any(node_count)); break;
      default:
        for (std::size_t each = 0; each < node_count; ++each) c_.cut(node, each);
    }
  }
  void crash(std::size_t node, millis after, millis down_for) {
    run_.after(after, [this, node] {
      run_.end(node, run_.any(2) == 0 ? testing::crash::killed : testing::crash::powered_off);
    });
    run_.after(after + down_for + 1ms, [this, node] { run_.start(node); });
  }

  void check_best_rank(kind of, bool asks_from_all) {
    std::set<std::uint32_t> ranks;
    for (std::size_t node = 0; node < node_count; ++node)
      if (is_host(node)) ranks.insert(c_.rank_of(node));
    for (std::uint64_t k = 0; k < (is_singleton(of) ? 1 : key_count); ++k) {
      const std::string key = "k" + std::to_string(k), name = group_ids.at(of) + ('/' + key);
      std::set<std::uint32_t> answering;
      for (std::size_t from = 0; from < (asks_from_all ? node_count : 1); ++from)
        if (const auto reply = c_.ask(from, of, {key}, 1s)) answering.insert(reply->node);
        else fault(name + " is not served: " + reply.error().message());
      if (answering.size() > 1 || c_.running(of, is_singleton(of) ? "" : key) > 1)
        fault(name + " has several instances");
      for (const std::uint32_t node : answering)
        if (c_.rank_of(node) != *ranks.begin())
          fault(name + " is on node " + std::to_string(node) + ", which has a worse rank");
    }
  }

  void check_messages() {
    std::set<std::pair<int, int>> missing = sent_.expected;
    if (missing.size() < 2'000) fault("too few messages were sent");
    std::map<std::tuple<kind, std::string, int>, int> last_numbers;
    for (const deed& each : c_.deeds) {
      missing.erase({each.sender, each.number});
      const instance& by = c_.instances[static_cast<std::size_t>(each.instance)];
      if (each.sender == 0 || (by.of != plain_keys && by.of != plain_singleton)) continue;
      if (each.number <= std::exchange(last_numbers[{by.of, by.key, each.sender}], each.number))
        fault(group_ids.at(by.of) + ('/' + by.key) +
              " has repeated or reordered a message, since " + std::to_string(by.began.count()) +
              " ms");
    }
    for (const auto& [from, number] : missing)
      fault("lost: message " + std::to_string(from) + '.' + std::to_string(number));
  }

  sent_messages sent_;
  cluster_of_groups c_;
  testing::simulation& run_ = c_.run;
  std::set<std::size_t> drained_;
  millis pauses_end_{0};
  int most_losses_ = 0;  ///< of one node, as any other has seen it
};

}  // namespace

TEST_CASE("ranked groups lose nothing without a failure, and end up on the best rank" *
          seeds::suite()) {
  const seeds all{3, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    ranked_play one{seed};
    one.without_failures();
    one.with_failures();
    for (const std::string& each : one.faults) FAIL_CHECK("seed " << seed << ", " << each);
  }
}
