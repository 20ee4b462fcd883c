// SPDX-License-Identifier: BSD-3-Clause
// Every node sends requests and one-way messages to every kind of group. First, events that are no
// failure must lose nothing, and must move state only for a reason. Then nodes and links fail, and
// the cluster must converge.
#include "placed_families.hpp"
#include "seeds.hpp"

using namespace placed_groups;

namespace {

constexpr std::size_t node_count = 5, optional_node = 4;
constexpr std::uint64_t key_count = 8;

struct queued_job {
  static constexpr std::string_view name = "test.queued_job";
  int sender = 0, number = 0;
  using reply = done;
};

/// What the senders have sent, and what has become of it.
struct traffic {
  using message = std::pair<int, int>;  ///< its sender and number

  cluster_of_groups* in = nullptr;
  bool is_on = true;
  int senders = 0, answered = 0;
  std::map<message, std::string> one_way{};  ///< with its group, and where and when it was sent
  std::set<message> dequeued{};
  std::vector<std::string> failures{};
};

class consumer : public actor<queued_job> {
 public:
  explicit consumer(traffic* all) : all_(*all) {}
  done on(const queued_job& x) {
    all_.dequeued.emplace(x.sender, x.number);
    return {};
  }

 private:
  traffic& all_;
};

/// Sends from its start until its stop.
class steady_sender : public actor<next_poll> {
 public:
  steady_sender(traffic* all, std::size_t node, ref<queued_job> queue)
      : all_(*all), node_(node), id_(++all->senders), queue_(std::move(queue)) {}
  void started() {
    for (int i = 0; i < 10; ++i) on(next_poll{});
    send_every(25ms, next_poll{});
  }
  void on(const next_poll&) {
    if (!all_.is_on) return;
    testing::simulation& run = all_.in->run;
    const std::uint64_t to = run.any(all_kinds.size() + 1);
    const int takes_ms = run.any(4) == 0 ? static_cast<int>(run.any(30)) : 0;
    const job next{"k" + std::to_string(run.any(key_count)), id_, ++number_, takes_ms};
    if (to == all_kinds.size()) {
      note_one_way("jobs");
      send(queue_, queued_job{id_, number_});
    } else if (run.any(2) == 0) {
      note_one_way(group_ids.at(to));
      send(all_.in->refs[node_].at(to), next);
    } else {
      ask(all_.in->refs[node_].at(to), next, 30s).then([this, to](const result<receipt>& reply) {
        if (reply) ++all_.answered;
        else all_.failures.push_back(group_ids.at(to) + (": " + reply.error().message()));
      });
    }
  }

 private:
  void note_one_way(const std::string& group) {
    all_.one_way[{id_, number_}] = group + " from node " + std::to_string(node_) + " at " +
                                   std::to_string(all_.in->now().count()) + " ms";
  }

  traffic& all_;
  const std::size_t node_;
  const int id_;
  const ref<queued_job> queue_;
  int number_ = 0;
};

class play {
 public:
  explicit play(std::uint64_t seed, decltype(options::add_plain_group) add_plain_group = {})
      : c_{{.seed = seed,
            .nodes = node_count,
            .optional = {optional_node},
            .stopping = millis{seed % 3 * 20},
            .add =
                [this](testing::simulated_node& n, children& top) {
                  const ref<queued_job> work = top.add<consumer>("consumer", &all_);
                  const ref<queued_job> queue =
                      top.queue(queue_options{.id = "jobs", .role = "host"}, work);
                  top.add<steady_sender>("sender", &all_, n.index(), queue);
                },
            .add_plain_group = std::move(add_plain_group)}} {
    all_.in = &c_;
  }

  void without_failures() {
    for (std::size_t node = 0; node < optional_node; ++node)
      run_.after(millis{run_.any(2) * run_.any(1'500)}, [this, node] { run_.start(node); });
    run_.advance(4s);
    for (int i = 0; i < 7; ++i) play_round();
    all_.is_on = false;
    run_.advance(3s);
    for (const std::string& each : all_.failures) fault("a request has failed: " + each);
    if (all_.answered < 500) fault("too few requests were answered");
    for (const kind of : {plain_keys, plain_singleton})
      if (c_.has_overlap(of)) fault(group_ids.at(of) + std::string{" had two instances at once"});
    check_messages();
  }

  void with_failures() {
    all_.is_on = true;
    for (int i = 0; i < 4; ++i) {
      fail();
      run_.advance(millis{500 + run_.any(7'000)});
    }
    run_.mend();
    run_.advance(8s);  // for the restarts and the pauses that are under way
    for (std::size_t node = 0; node < node_count; ++node) run_.start(node);
    if (!run_.advance_until([this] { return run_.all_up(); }, 30s)) fault("the nodes do not meet");
    all_.is_on = false;
    run_.advance(10s);
    check_convergence();
    int newest = 0;
    for (const deed& each : c_.deeds)
      if (instance_of(each).of == plain_singleton &&
          each.instance < std::exchange(newest, each.instance))
        fault("a plain singleton has handled a message after its successor");
  }

  std::vector<std::string> faults;

 private:
  void fault(const std::string& what) {
    if (faults.size() < 5) faults.push_back(std::to_string(c_.now().count()) + " ms: " + what);
  }
  const instance& instance_of(const deed& x) const {
    return c_.instances[static_cast<std::size_t>(x.instance)];
  }

  // ---- events that are no failure ---------------------------------------------------------------

  /// Up to three events overlap, each on a node of its own.
  void play_round() {
    const millis began = c_.now();
    const std::optional<std::uint32_t> keeper = settled_keeper();
    leaving_.clear();
    joining_.clear();
    std::set<std::size_t> affected;
    for (std::uint64_t events = 1 + run_.any(3); events > 0; --events) {
      if (const std::size_t node = run_.any(node_count); affected.insert(node).second) change(node);
      run_.advance(run_.any(2) == 0 ? millis{run_.any(10)} : millis{run_.any(800)});
    }
    // A holder follows the end of its peers' bypass at its next poll, and then gets its actor back.
    run_.advance(4800ms);
    has_recent_bypass_ = has_bypass();
    run_.advance(200ms);
    c_.unready.clear();
    // The checks make requests, which can add instances.
    for (const instance& each : std::deque{c_.instances}) {
      if (each.is_running() || each.ended < began || leaving_.contains(each.node)) continue;
      const bool has_moved = each.of == plain_keys && !has_joiner_taken(each);
      // A durable singleton has a substitute while its node is bypassed.
      if (has_moved || each.of == plain_singleton ||
          (each.of == durable_singleton && each.node == keeper &&
           settled_keeper().value_or(each.node) != keeper))
        fault(group_ids.at(each.of) + ('/' + each.key) + " has left node " +
              std::to_string(each.node) + " without a reason");
    }
  }
  /// The node of the durable singleton; empty if a substitute may have answered. A bypass can begin
  /// or end during the request.
  std::optional<std::uint32_t> settled_keeper() {
    const bool had_bypass = has_recent_bypass_ || has_bypass();
    const std::uint32_t host = c_.host_of(durable_singleton);
    if (had_bypass || has_bypass()) return std::nullopt;
    return host;
  }
  /// One node's bypass is enough, because a holder that has paused passes it on to all others.
  bool has_bypass() {
    for (std::size_t node = 0; node < node_count; ++node)
      if (run_[node].running() &&
          std::ranges::any_of(run_[node].cluster().members(), &member::bypassed))
        return true;
    return false;
  }
  bool has_joiner_taken(const instance& old) {
    return !joining_.empty() && joining_.contains(c_.host_of(old.of, old.key));
  }
  void change(std::size_t node) {
    const bool is_host = node != 0 && run_[node].running() && !drained_.contains(node);
    const bool may_leave = !is_host || hosts_that_stay() > 1;
    if (!run_[node].running()) {
      run_.start(node);
      joining_.insert(node);
    } else if (const std::uint64_t what = run_.any(5); what == 0) {
      c_.unready.insert(node);
    } else if (what == 1 || !may_leave) {
      if (run_.any(3) == 0) pause_repeatedly(node, 4);
      else run_.stall(node, millis{run_.any(3) == 0 ? 3'000 : run_.any(3'000)});
    } else if (what == 2 && node != 0) {
      run_.shut_down(node);
      drained_.erase(node);
      leaving_.insert(node);
    } else if (drained_.erase(node) > 0) {
      c_.drain(node, false);
      joining_.insert(node);
    } else {
      c_.drain(node);
      drained_.insert(node);
      leaving_.insert(node);
    }
  }
  /// The pauses are around the thresholds of a bypass, and each period lasts at most 900 ms.
  void pause_repeatedly(std::size_t node, int times) {
    const millis pause{300 + run_.any(550)}, period = pause + millis{10 + run_.any(40)};
    for (int i = 0; i < times; ++i)
      run_.after(i * period, [this, node, pause] { run_.stall(node, pause); });
  }
  std::size_t hosts_that_stay() {
    std::size_t count = 0;
    for (std::size_t node = 1; node < node_count; ++node)
      if (run_[node].running() && !drained_.contains(node) && !leaving_.contains(node) &&
          !joining_.contains(node))
        ++count;
    return count;
  }

  void check_messages() {
    std::set<traffic::message> handled = all_.dequeued;
    std::map<std::tuple<kind, std::string, int>, int> last_numbers;
    for (const deed& each : c_.deeds) {
      const instance& by = instance_of(each);
      const bool is_first = handled.emplace(each.sender, each.number).second;
      if (each.sender != 0 && by.of == replicas && !is_first) fault("a plain request ran twice");
      if (each.sender == 0 || (by.of != plain_keys && by.of != plain_singleton)) continue;
      if (!is_first ||
          each.number < std::exchange(last_numbers[{by.of, by.key, each.sender}], each.number))
        fault(group_ids.at(by.of) + ('/' + by.key) + " has repeated or reordered message " +
              std::to_string(each.sender) + '.' + std::to_string(each.number) + ", since " +
              std::to_string(by.began.count()) + " ms");
    }
    for (const auto& [which, description] : all_.one_way)
      if (!handled.contains(which)) fault("lost: a message to " + description);
  }

  // ---- failures ---------------------------------------------------------------------------------

  void fail() {
    const std::size_t node = run_.any(node_count), other = run_.any(node_count);
    const auto restart = [this, node] { run_.start(node); };
    const auto kill = [this, node] { run_.end(node, testing::crash::killed); };
    switch (run_.any(8)) {
      case 0:
        run_.end(node, run_.any(2) == 0 ? testing::crash::killed : testing::crash::powered_off);
        run_.after(millis{run_.any(7'000)}, restart);
        break;
      case 1:
        for (int i = 0; i < 4; ++i) {
          run_.after(i * 1'500ms, kill);
          run_.after(i * 1'500ms + 500ms, restart);
        }
        break;
      case 2: run_.stall(node, millis{3'000 + run_.any(4'000)}); break;
      case 3: run_.cut(node, other); break;
      case 4: c_.cut(node, other); break;
      case 5:
        for (std::size_t each = 0; each < node_count; ++each) c_.cut(node, each);
        break;
      case 6: pause_repeatedly(node, 9); break;
      default: run_.mend();
    }
  }

  void check_convergence() {
    for (const kind of : all_kinds)
      for (std::uint64_t k = 0; k < (of == replicas || is_singleton(of) ? 1 : key_count); ++k) {
        const std::string key = "k" + std::to_string(k), name = group_ids.at(of) + ('/' + key);
        if (of != replicas && c_.running(of, is_singleton(of) ? "" : key) > 1)
          fault(name + " still has two instances");
        std::set<std::uint32_t> answering;
        for (std::size_t from = 0; from < node_count; ++from)
          if (const auto reply = c_.ask(from, of, {key}, 1s)) answering.insert(reply->node);
          else fault(name + " is not served: " + reply.error().message());
        if (of != replicas && answering.size() > 1) fault(name + " is served by several nodes");
      }
  }

  traffic all_;
  cluster_of_groups c_;
  testing::simulation& run_ = c_.run;
  std::set<std::size_t> drained_, leaving_, joining_;
  bool has_recent_bypass_ = false;
};

}  // namespace

TEST_CASE("groups lose nothing without a failure, and converge after failures" * seeds::suite()) {
  const seeds all{2, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    play one{seed};
    one.without_failures();
    one.with_failures();
    for (const std::string& each : one.faults) FAIL_CHECK("seed " << seed << ", " << each);
  }
}

TEST_CASE("parents, subtrees, forwarders and postponing actors lose nothing without a failure" *
          seeds::suite()) {
  const seeds all{worker_styles, 500};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    play one{seed, groups_of_style(static_cast<worker_style>(seed % worker_styles))};
    one.without_failures();
    for (const std::string& each : one.faults) FAIL_CHECK("seed " << seed << ", " << each);
  }
}

TEST_CASE("nodes that give up their keys while they are unready move state without a reason") {
  CHECK(
      some_seed_fails_without(&detail::fault_switches::keep_unready_hosts, [](std::uint64_t seed) {
        play one{seed};
        one.without_failures();
        return std::ranges::any_of(
            one.faults, [](const std::string& each) { return each.ends_with("without a reason"); });
      }));
}
