// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/single/detail/lease.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

/// The leases of a node's singletons. A singleton runs only while its node holds the lease.
namespace coppice::detail {

using lease_clock = std::function<lease_time()>;

/// A singleton's lease while this node holds it. Thread-safe.
struct held_lease {
  ///     revoked <--revoke-- idle --enter--> busy --mark_idle--> idle
  enum class usage : std::uint8_t { idle, busy, revoked };

  const std::string path;
  const std::uint64_t term;
  const lease_clock now;
  const bool enforced;  ///< see `fault_switches`
  std::atomic<lease_time> until;
  std::atomic<bool> over{false};  ///< the singleton has been destroyed
  std::atomic<usage> use{usage::idle};
  std::atomic<bool> has_refused{false};  ///< `enter` has found it expired; no renewal undoes that
  std::atomic<bool> has_idle_check{false};  ///< one is waiting for the singleton's thread

  /// On the singleton's thread, before it runs the program's code. False: that code must not run.
  bool enter() noexcept;
  /// On the singleton's thread, when no handler can start or continue without `enter`.
  void mark_idle() noexcept;
  /// Makes every later `enter` fail. False: the singleton is busy, and nothing has changed.
  bool revoke() noexcept;
};
using lease_ptr = std::shared_ptr<held_lease>;

/// Answered once this node holds the lease.
struct acquire_lease {
  std::string path;  ///< the same on all nodes
  cell_ptr actor;  ///< is killed when the lease expires
  std::uint64_t min_term = 0;
  static constexpr auto priority = never_shed;
  using reply = lease_ptr;
};
/// Sent when the actor that requested or held the lease has been destroyed.
struct release_lease {
  std::string path;
};

/// Terminates the process if a singleton is busy when its lease expires. Another node may start the
/// singleton at that moment, and there is no other way to stop a thread inside a handler. An idle
/// singleton loses its lease instead, and gets a short time to be destroyed.
class lease_watchdog {
 public:
  /// `end` gets a sentence for the log. It does not return, except in tests.
  explicit lease_watchdog(void (*end)(const std::string& why)) : end_(end) {}
  ~lease_watchdog();
  lease_watchdog(const lease_watchdog&) = delete;
  lease_watchdog& operator=(const lease_watchdog&) = delete;

  void add(lease_ptr x);

 private:
  struct watched {
    lease_ptr held;
    int late_checks = 0;  ///< since it was revoked
    lease_time check_at = 0;  ///< the next of those
  };

  void run();
  /// Returns the time of the next check; 0: there is none.
  lease_time check(watched& x) const;

  void (*const end_)(const std::string& why);
  std::mutex mutex_;
  std::vector<watched> all_;
  int changed_ = -1;  ///< a descriptor that wakes the thread
  std::atomic<bool> over_{false};
  std::thread thread_;
};

struct poll_leases {};

class lease_manager : public actor<acquire_lease, release_lease, poll_leases> {
 public:
  static constexpr const char* id = "coppice.claims";
  /// `lasts`: the lease duration. `watch`: null in a simulation.
  lease_manager(store::address at, lease_time lasts, lease_clock now,
                std::shared_ptr<lease_watchdog> watch);

  void on(acquire_lease w, reply_slot<lease_ptr> slot);
  void on(const release_lease& l);
  void on(const poll_leases&);

 private:
  struct single {
    lease state;
    acquire_lease wanted;
    std::optional<reply_slot<lease_ptr>> slot;  ///< empty once answered
    std::uint64_t number;  ///< of this acquisition; replies for earlier ones are ignored
    lease_time waits_since;
    lease_ptr held{};
    bool asks = false, ends = false, yields = false, has_warned = false;
  };

  void ask_next(const std::string& name, single& s);
  void give_back(const std::string& name, single& s);
  void apply_lease_state(single& s);
  void warn_if_blocked(single& s);

  const store::address store_;
  const std::string me_;
  const lease_time lasts_;
  const lease_clock now_;
  const std::shared_ptr<lease_watchdog> watch_;
  std::map<std::string, single> all_;  ///< by path
  std::uint64_t number_ = 0;
};

/// This node's lease manager; null if the cluster has no other nodes. Throws `bad_result` if there
/// are other nodes but no store.
cell_ptr lease_manager_of(const cell& here);

/// Milliseconds since boot, including time spent suspended.
lease_time boot_time();

}  // namespace coppice::detail
