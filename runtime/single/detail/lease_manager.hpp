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

/// The singles of a node: each runs only while the node holds the claim to it.
namespace coppice::detail {

using lease_clock = std::function<lease_time()>;

/// Of one single, while this node holds it. Any thread.
struct held_lease {
  const std::string path;
  const std::uint64_t term;
  const lease_clock now;
  const bool enforced;  ///< see `fault_switches`
  std::atomic<lease_time> until;
  std::atomic<bool> over{false};  ///< its actor is gone

  bool is_valid() const noexcept;
};
using lease_ptr = std::shared_ptr<held_lease>;

/// Answered when this node holds the claim.
struct acquire_lease {
  std::string path;  ///< the same on all nodes
  cell_ptr actor;  ///< is killed when the claim ends
  using reply = lease_ptr;
};
/// The actor that had wanted or held it is gone.
struct release_lease {
  std::string path;
};

/// Ends the process if a single is still there when its claim is over: a thread that is in a
/// handler cannot be stopped by other means, and another node begins at that moment.
class lease_watchdog {
 public:
  /// `end` does not return; tests have one that does.
  explicit lease_watchdog(void (*end)(const std::string& path)) : end_(end) {}
  ~lease_watchdog();
  lease_watchdog(const lease_watchdog&) = delete;
  lease_watchdog& operator=(const lease_watchdog&) = delete;

  void add(lease_ptr x);

 private:
  void run();

  void (*const end_)(const std::string& path);
  std::mutex guard_;
  std::vector<lease_ptr> all_;
  int changed_ = -1;  ///< a descriptor that wakes the thread
  std::atomic<bool> over_{false};
  std::thread thread_;
};

struct poll_leases {};

class lease_manager : public actor<acquire_lease, release_lease, poll_leases> {
 public:
  static constexpr const char* id = "coppice.claims";
  /// `lasts`: how long a node that is not heard of keeps its claims. `watch`: null in a simulation.
  lease_manager(store::address at, lease_time lasts, lease_clock now,
                std::shared_ptr<lease_watchdog> watch);

  void on(acquire_lease w, reply_slot<lease_ptr> slot);
  void on(const release_lease& l);
  void on(const poll_leases&);

 private:
  struct single {
    lease state;
    acquire_lease wanted;
    std::optional<reply_slot<lease_ptr>> slot;  ///< none: it has been answered
    std::uint64_t number;  ///< of those that were wanted here: answers for others are too late
    lease_ptr held{};
    bool asks = false, ends = false;
  };

  void ask_next(const std::string& name, single& s);
  void give_back(const std::string& name, single& s);
  void note(single& s);

  const store::address store_;
  const std::string me_;
  const lease_time lasts_;
  const lease_clock now_;
  const std::shared_ptr<lease_watchdog> watch_;
  std::map<std::string, single> all_;  ///< by path
  std::uint64_t number_ = 0;
};

/// Milliseconds, the time that the machine has slept included.
lease_time boot_time();

}  // namespace coppice::detail
