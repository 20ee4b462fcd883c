// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service.hpp"

#include <coppice/runtime/cluster/cluster_private.hpp>

namespace topology {

/// Plays the environment's fault schedule under load. A graceful operation completes before the
/// next fault begins. Abrupt faults heal in the background, so they overlap with later ones.
class fault_injector {
 public:
  explicit fault_injector(service& target)
      : target_(target), run_(target.run), plan_(target.planned) {}

  /// Returns when every fault has healed and every message has been sent.
  void play() {
    target_.app.send_burst(0ms);
    for (const fault& f : plan_.faults) {
      run_.advance(f.delay);
      target_.app.send_burst(0ms);
      run_.advance(plan_.burst_duration / 2);
      run_.note(std::string{"fault: "} + name_of(f.kind) + ' ' + target_of(f));
      inject(f);
    }
    run_.advance_until([this] { return unhealed_ == 0; }, 1h);
    run_.advance(plan_.burst_duration);
  }

 private:
  void inject(const fault& f) {
    const std::size_t node = f.node, next = (node + 1) % plan_.nodes;
    switch (f.kind) {
      case fault_kind::drain:
        set_drained(node, true);
        run_.advance(f.duration);
        target_.app.send_burst(0ms);
        return set_drained(node, false);
      case fault_kind::clock_step:
        run_.run_on(node, [this](testing::simulated_node& n) { target_.step_clock(n); });
        return;
      case fault_kind::restart: return restart(node, f.duration);
      case fault_kind::rolling_restart:
        for (std::size_t i = 0; i < plan_.nodes; ++i)
          restart((node + i) % plan_.nodes, f.duration / 3);
        return;
      case fault_kind::kill:
      case fault_kind::power_off:
        run_.end(node,
                 f.kind == fault_kind::kill ? testing::crash::killed : testing::crash::powered_off);
        return heal_later(f, [this, node] { run_.start(node); });
      case fault_kind::kill_all:
        for (std::size_t i = 0; i < plan_.nodes; ++i) run_.end(i, testing::crash::killed);
        return heal_later(f, [this] { run_.start(); });
      case fault_kind::pause: run_.stall(node, f.duration); return heal_later(f, [] {});
      case fault_kind::store_outage:
        target_.store.outage(true);
        return heal_later(f, [this] { target_.store.outage(false); });
      case fault_kind::shard_outage:
        target_.store.shard_outage(f.shard, true);
        return heal_later(f, [this, f] { target_.store.shard_outage(f.shard, false); });
      case fault_kind::shard_partition:
        target_.store.shard_outage(node_name(node), f.shard, true);
        return heal_later(
            f, [this, f] { target_.store.shard_outage(node_name(f.node), f.shard, false); });
      case fault_kind::store_partition:
        target_.store.outage(node_name(node), true);
        return heal_later(f, [this, node] { target_.store.outage(node_name(node), false); });
      case fault_kind::partition:
        for (std::size_t other = 0; other < plan_.nodes; ++other) {
          run_.cut(node, other);
          run_.cut(other, node);
        }
        return heal_later(f, [this] { run_.mend(); });
      case fault_kind::one_way_partition:
        run_.cut(node, next);
        return heal_later(f, [this] { run_.mend(); });
      case fault_kind::link_reset: return run_.reset(node, next);
      case fault_kind::overlap: return overlap(f);
      case fault_kind::broker_outage: return set_for_a_while(f, &memory_topic::is_down);
      case fault_kind::session_loss:
        for (auto& [queue, topic] : target_.topics) topic.expel_all();
        return heal_later(f, [] {});
      case fault_kind::lost_commits: return set_for_a_while(f, &memory_topic::drops_commits);
    }
  }

  /// In a deployment the first process ends, and the node's own machine then takes over again. The
  /// older process may also survive, except in a cluster, where its requests stay refused.
  void overlap(const fault& f) {
    const std::size_t node = f.node, duplicate = plan_.nodes + node;
    run_.start(duplicate);
    target_.app.send_burst(milliseconds{run_.any(f.duration.count() / 2)});
    if (plan_.nodes > 1 || run_.any(2) == 0) {
      run_.after(f.duration / 2, [this, node] { end_somehow(node); });
      run_.after(f.duration * 3 / 4, [this, node] { run_.start(node); });
    }
    heal_later(f, [this, duplicate] { end_somehow(duplicate); });
  }

  void end_somehow(std::size_t machine) {
    if (run_.any(2) == 0) return run_.end(machine, testing::crash::killed);
    run_.shut_down(machine);
    await_end(machine, run_[machine].life());
  }

  void await_end(std::size_t machine, std::uint64_t life) {
    if (!run_[machine].running() || run_[machine].life() != life) return;
    ++unhealed_;
    run_.after(50ms, [this, machine, life] {
      await_end(machine, life);
      --unhealed_;
    });
  }

  /// The consumers lose their sessions when the fault heals.
  void set_for_a_while(const fault& f, bool memory_topic::*flag) {
    for (auto& [queue, topic] : target_.topics) topic.*flag = true;
    heal_later(f, [this, flag] {
      for (auto& [queue, topic] : target_.topics) {
        topic.*flag = false;
        topic.expel_all();
      }
    });
  }

  void heal_later(const fault& f, const std::function<void()>& heal) {
    ++unhealed_;
    if (!plan_.is_quiet_after_faults)
      target_.app.send_burst(std::max(f.duration - plan_.burst_duration / 4, 0ms));
    run_.after(f.duration, [this, heal] {
      heal();
      --unhealed_;
    });
  }

  void set_drained(std::size_t node, bool drained) {
    run_.go_on(node);
    drained ? run_.drain(node) : run_.undrain(node);
  }

  void restart(std::size_t node, milliseconds downtime) {
    run_.shut_down(node);
    run_.advance_until([&] { return !run_[node].running(); }, 1min);
    run_.advance(downtime);
    if (!plan_.is_quiet_after_faults) target_.app.send_burst(0ms);
    target_.start_all();
  }

  service& target_;
  testing::simulation& run_;
  const environment& plan_;
  int unhealed_ = 0;
};

}  // namespace topology
