// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/single/detail/lease.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

/// The singles of a node: each runs only while the node holds the claim to it.
namespace coppice::detail {

/// Of one single, while this node holds it. Any thread.
struct held_claim {
  const std::string path;
  const std::uint64_t term;
  claim_time (*const now)();
  std::atomic<claim_time> until;
  std::atomic<bool> over{false};  ///< its actor is gone

  bool is_valid() const noexcept;
};
using claim_ptr = std::shared_ptr<held_claim>;

/// Answered when this node holds the claim.
struct want_claim {
  std::string path;  ///< the same on all nodes
  cell_ptr actor;  ///< is killed when the claim ends
  using reply = claim_ptr;
};
/// The actor that had wanted or held it is gone.
struct leave_claim {
  std::string path;
};

/// Ends the process if a single is still there when its claim is over: a thread that is in a
/// handler cannot be stopped by other means, and another node begins at that moment.
class last_resort {
 public:
  /// `end` does not return; tests have one that does.
  explicit last_resort(void (*end)(const std::string& path)) : end_(end) {}
  ~last_resort();
  last_resort(const last_resort&) = delete;
  last_resort& operator=(const last_resort&) = delete;

  void add(claim_ptr x);

 private:
  void run();

  void (*const end_)(const std::string& path);
  std::mutex guard_;
  std::vector<claim_ptr> all_;
  int changed_ = -1;  ///< a descriptor that wakes the thread
  std::atomic<bool> over_{false};
  std::thread thread_;
};

struct look_at_claims {};

class claims : public actor<want_claim, leave_claim, look_at_claims> {
 public:
  static constexpr const char* id = "coppice.claims";
  /// `lasts`: how long a node that is not heard of keeps its claims. `watch`: null in a simulation.
  claims(store::address at, claim_time lasts, claim_time (*now)(),
         std::shared_ptr<last_resort> watch);

  void on(want_claim w, reply_slot<claim_ptr> slot);
  void on(const leave_claim& l);
  void on(const look_at_claims&);

 private:
  struct single {
    claim state;
    want_claim wanted;
    std::optional<reply_slot<claim_ptr>> slot;  ///< none: it has been answered
    std::uint64_t number;  ///< of those that were wanted here: answers for others are too late
    claim_ptr held{};
    bool asks = false, ends = false;
  };

  void ask_next(const std::string& name, single& s);
  void give_back(const std::string& name, single& s);
  void note(single& s);

  const store::address store_;
  const std::string me_;
  const claim_time lasts_;
  claim_time (*const now_)();
  const std::shared_ptr<last_resort> watch_;
  std::map<std::string, single> all_;  ///< by path
  std::uint64_t number_ = 0;
};

/// Milliseconds, the time that the machine has slept included.
claim_time claim_clock();

}  // namespace coppice::detail
