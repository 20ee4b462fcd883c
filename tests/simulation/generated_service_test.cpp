// SPDX-License-Identifier: BSD-3-Clause
// A seed generates a service, its cluster and its load. Nodes then join, are drained, stop and
// restart, but nothing fails. The ledger must find no lost, repeated or reordered message, no
// failed request, no second instance, no dead letter and no lost change of a state.
#include "generated_service.hpp"
#include "seeds.hpp"

using namespace generated;

namespace {

enum class operations : std::uint8_t { none, changes, changes_and_kill };

/// Plays the operator and the clients of one service.
class scenario {
 public:
  explicit scenario(std::uint64_t seed) : s_{seed, seeds::replaying()}, nodes_(s_.plan.nodes) {
    s_.release_later = [this](const message& waiting) {
      run_.after(waiting.takes, [this, &waiting] { release(waiting); });
    };
  }

  const ledger& play(operations what) {
    const bool has_changes = what != operations::none;
    run_.start();
    run_.advance_until([this] { return run_.all_up() && !open_callers().empty(); }, 10s);
    run_.advance(random_.up_to(1s));
    keep_sending();
    run_.advance(300ms);
    if (has_changes && s_.plan.has_backlog()) stop_behind_backlog();
    for (std::size_t events = 3 + random_.below(6); events > 0; --events) {
      if (has_changes) change();
      else last_change_ = s_.now();
      run_.advance(random_.up_to(random_.one_in(3) ? 20ms : 1'200ms));
    }
    if (what == operations::changes_and_kill) kill_a_host();
    if (!run_.advance_until([this] { return !is_changing(); }, 200s))
      s_.record.fault("a node does not stop", "after 200 s");
    run_.advance(500ms);
    is_sending_ = false;
    finish();
    return s_.record;
  }
  std::string description() const { return s_.plan.description(); }

 private:
  struct node_state {
    bool is_drained = false;
    std::uint64_t stopped_life = 0;  ///< the last process that was told to stop
    millis serves_from{0};  ///< when its peers have had the time to learn of a start or an undrain
  };

  // ---- clients ----------------------------------------------------------------------------------

  /// A caller starts no further work once its node is told to stop. One on a drained node does.
  std::vector<std::size_t> open_callers() {
    std::vector<std::size_t> all;
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      if (is_up(node) && s_.callers[node].address) all.push_back(node);
    return all;
  }
  void keep_sending() {
    if (!is_sending_) return;
    send_some();
    // The load thins out during a long stop, which keeps such a seed cheap.
    const millis longest_gap = s_.now() < last_change_ + 2s ? 120ms : 600ms;
    run_.after(random_.up_to(longest_gap), [this] { keep_sending(); });
  }
  /// One message with work, and often further ones behind it, whose order the ledger can check.
  void send_some() {
    const std::size_t from = random_.among(open_callers());
    const message empty = s_.load.empty_message(0, random_.below(s_.plan.busy_groups));
    const message& first = s_.submit(from, s_.load.with_work(empty, s_.now()));
    const bool postpones = first.does == action::postpones_until_timer ||
                           first.does == action::postpones_until_message;
    for (std::size_t i = postpones || random_.one_in(3) ? 1 + random_.below(5) : 0; i > 0; --i)
      s_.submit(from, s_.load.vary(empty));
  }
  void release(const message& waiting) {
    s_.submit(random_.among(open_callers()), {.group = waiting.group,
                                              .key = waiting.key,
                                              .is_request = random_.one_in(2),
                                              .does = action::releases,
                                              .releases = waiting.number});
  }
  /// Gives one actor 30 s of work, and stops its node.
  void stop_behind_backlog() {
    const std::size_t from = random_.among(open_callers()), group = s_.plan.busy_groups;
    message next{.group = group, .key = "k0"};
    const message& probe = s_.submit(from, next);
    if (!run_.advance_until([&probe] { return probe.delivered.has_value(); }, 10s)) return;
    const std::size_t host = s_.record.instance_at(probe.receiver).node;
    // A durable actor encodes its whole history in each commit.
    const int count = !s_.plan.groups[group].is_durable() && random_.one_in(4) ? 3'000 : 200;
    const bool has_requests = from != host && random_.one_in(2);
    next.does = action::takes_time;
    next.takes = millis{30s} / count;
    for (int i = 0; i < count; ++i) {
      next.is_request = has_requests && (random_.one_in(20) || i == count - 1);
      next.as = next.is_request ? form::work : form::note;
      const message& sent = s_.submit(from, next);
      if (sent.is_request) last_backlog_request_ = &sent;
    }
    run_.advance(random_.up_to(500ms));
    if (may_stop(host)) stop(host);
  }

  // ---- the operator -----------------------------------------------------------------------------

  bool is_up(std::size_t node) {
    return run_[node].running() && run_[node].life() != nodes_[node].stopped_life;
  }
  bool is_changing() {
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      if (run_[node].running() && !is_up(node)) return true;
    return is_restarting_;
  }
  /// Whether another host serves, and will keep serving.
  bool may_leave(std::size_t leaving) {
    for (std::size_t node = s_.plan.callers; node < nodes_.size(); ++node)
      if (node != leaving && is_up(node) && s_.callers[node].address && !nodes_[node].is_drained &&
          s_.now() >= nodes_[node].serves_from)
        return true;
    return false;
  }
  /// A caller that waits for the end of a backlog could not get its replies before its own stop.
  bool may_stop(std::size_t node) {
    const message* const last = last_backlog_request_;
    const bool waits = last && !last->replied && s_.record.instance_at(last->sender).node == node;
    return is_up(node) && may_leave(node) && !waits;
  }
  void start(std::size_t node) {
    run_.start(node);
    nodes_[node].is_drained = false;
    nodes_[node].serves_from = s_.now() + 500ms;
    last_change_ = s_.now();
  }
  void stop(std::size_t node) {
    nodes_[node].stopped_life = run_[node].life();
    run_.shut_down(node);
    last_change_ = s_.now();
  }
  void drain(std::size_t node, bool on) {
    if (on) run_.drain(node);
    else run_.undrain(node);
    nodes_[node].is_drained = on;
    nodes_[node].serves_from = s_.now() + 500ms;
    last_change_ = s_.now();
  }
  /// Makes one change, which can overlap with the earlier ones.
  void change() {
    for (std::size_t i = random_.below(4); i > 0; --i) send_some();
    if (!has_restarted_ && random_.one_in(8)) {
      has_restarted_ = is_restarting_ = true;
      run_.note("a rolling restart begins");
      return restart_from(0);
    }
    for (int attempt = 0; attempt < 10; ++attempt) {
      const std::size_t node = random_.below(nodes_.size());
      if (!run_[node].running()) return start(node);
      if (!is_up(node)) continue;
      if (nodes_[node].is_drained && !random_.one_in(3)) return drain(node, false);
      if (!nodes_[node].is_drained && may_leave(node) && random_.one_in(2))
        return drain(node, true);
      if (may_stop(node)) return stop(node);
    }
  }
  /// The other changes may still be going on.
  void kill_a_host() {
    const std::size_t node = s_.plan.callers + random_.below(nodes_.size() - s_.plan.callers);
    if (!run_[node].running() || !may_leave(node)) return;
    run_.end(node, random_.one_in(2) ? coppice::testing::crash::killed
                                     : coppice::testing::crash::powered_off);
    killed_ = {node, s_.now()};
  }
  void restart_from(std::size_t node) {
    while (node < nodes_.size() && !may_stop(node)) ++node;
    is_restarting_ = node < nodes_.size();
    if (!is_restarting_) return;
    stop(node);
    start_after_stop(node);
  }
  void start_after_stop(std::size_t node) {
    run_.after(1ms + random_.up_to(100ms), [this, node] {
      if (run_[node].running() && !is_up(node)) return start_after_stop(node);
      if (!run_[node].running()) start(node);
      run_.after(500ms + random_.up_to(300ms), [this, node] { restart_from(node + 1); });
    });
  }

  // ---- the end ----------------------------------------------------------------------------------

  /// Waits until no work is left, or until the remaining work has made no progress for 30 s.
  void settle() {
    while (!s_.record.is_settled() && s_.now() < s_.record.last_progress() + 30s)
      run_.advance(250ms);
  }
  void finish() {
    // An audit tells the ledger of further messages and timers that it must wait for.
    std::size_t known = 0;
    millis progress{-1};
    while (known != s_.record.messages().size() || progress != s_.record.last_progress()) {
      settle();
      known = s_.record.messages().size();
      progress = s_.record.last_progress();
      run_.advance(500ms);
      s_.audit(open_callers().front());
      settle();
    }
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      if (run_[node].running()) s_.check_dead_letters(run_[node]);
    if (killed_) s_.record.close_after_kill(killed_->first, killed_->second);
    else s_.record.close();
  }

  service s_;
  coppice::testing::simulation& run_ = s_.run;
  random_source& random_ = s_.random;
  std::vector<node_state> nodes_;
  const message* last_backlog_request_ = nullptr;
  std::optional<std::pair<std::size_t, millis>> killed_;
  millis last_change_{0};
  bool is_sending_ = true, is_restarting_ = false, has_restarted_ = false;
};

void check_seeds(const seeds& all, operations what) {
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    scenario one{seed};
    std::string faults;
    for (const auto& [fault, found] : one.play(what).findings())
      faults += "\n  " + fault + " x" + std::to_string(found.count) + ", first: " + found.first;
    if (!faults.empty())
      FAIL_CHECK("seed " << seed << " (replay it with COPPICE_SEED=" << seed
                         << "): " << one.description() << faults);
  }
}

}  // namespace

TEST_CASE("a generated service loses no work in joins, drains, stops and rolling restarts" *
          seeds::suite()) {
  check_seeds({20, 5'000}, operations::changes);
}

TEST_CASE("after a kill, a generated service's checkpointed actors lose only their last period" *
          seeds::suite()) {
  check_seeds({10, 2'000}, operations::changes_and_kill);
}

TEST_CASE("a generated service loses work without any one rule of the hand-over") {
  using switches = coppice::detail::fault_switches;
  for (const planted_fault::rule off : {&switches::wait_until_idle, &switches::confirm_holds,
                                        &switches::keep_placeholders, &switches::transfer_messages})
    CHECK(some_seed_fails_without(off, [](std::uint64_t seed) {
      return !scenario{seed}.play(operations::changes).findings().empty();
    }));
}

TEST_CASE("the ledger finds no fault in a service whose nodes do not change" * seeds::suite()) {
  check_seeds({3, 100}, operations::none);
}
