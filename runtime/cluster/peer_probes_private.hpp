// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/cluster/bypass_rules_private.hpp>

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <vector>

namespace coppice::detail {

/// Runs `bypass_rules` in the actor `/coppice.groups`: samples the links, sends the probes, and
/// logs each bypass.
class peer_probes {
 public:
  /// The cluster, as the probes need it. A peer is identified by its position in `names`.
  struct ports {
    std::vector<std::string> names;
    /// Unlike the actors' clock, this one shows a pause in a simulation too.
    std::function<tick()> now;
    /// When the thread that reads the links has last run, by that clock.
    std::function<tick()> network_ran_at;
    std::function<bypass_rules::sample(std::size_t peer)> sample;
    /// The peer's `/coppice.groups`.
    std::function<ref<>(std::size_t peer)> registry_of;
    /// Called when a peer's level, or whether it is held or responding, has changed.
    std::function<void(std::size_t peer)> on_change;
  };

  peer_probes(actor_base& owner, cell& here, bypass_rules rules, ports cluster);
  peer_probes(const peer_probes&) = delete;
  peer_probes& operator=(const peer_probes&) = delete;
  ~peer_probes() = default;

  bypass_rules& rules() noexcept { return rules_; }
  const bypass_rules& rules() const noexcept { return rules_; }

  /// Due every `bypass_rules::poll_ms`.
  void poll();
  /// The peer is unreachable or has restarted.
  void forget(std::size_t peer);

 private:
  /// A request for room in a mailbox, which every release answers on a worker.
  struct probe : waiting {
    probe(peer_probes& of, std::size_t to) : owner(of), peer(to) {}
    probe(const probe&) = delete;
    probe& operator=(const probe&) = delete;
    ~probe() { drop_answer(*this); }

    peer_probes& owner;
    const std::size_t peer;
    tick sent_at = 0, bypassed_at = 0;
    bypass_level level = bypass_level::none;  ///< as last reported
    bool is_held = false, is_responding = false;  ///< likewise
  };

  void send(probe& next);
  void on_end(probe& ended);
  void report(probe& of, bool is_lost = false);

  actor_base& owner_;
  cell& here_;
  bypass_rules rules_;
  const ports cluster_;
  std::deque<probe> probes_;
  std::vector<bypass_rules::sample> samples_;
};

}  // namespace coppice::detail
