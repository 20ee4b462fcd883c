// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_nodes.hpp"

#include <coppice/runtime/cluster/cluster_of.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace coppice::bench {

/// Records whether a node's work disturbs its view of its peers. A node only probes its peers if it
/// has a group, so the watch adds a keyed group, and sends it a request every 5 ms.
class liveness_watch {
 public:
  /// What has happened since the previous reading, or else since the node's start.
  struct reading {
    std::chrono::milliseconds longest_silence{0};  ///< of a peer that was up or suspect
    std::uint64_t suspicions = 0;  ///< changes of opinion to `suspect`, `unreachable` or `left`
    std::uint64_t bypasses = 0;
  };

  /// Call it once, in the node's builder.
  void add_to(children& top) {
    nodes_ = &cluster_of(top);
    top.add<observer>("observer", top.keyed<locator>("locators"), this);
    // An actor would take no samples while all workers are busy.
    sampler_ = std::jthread{[this](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(interval)) sample();
    }};
  }

  reading take() {
    std::uint64_t bypasses = 0;
    for (const member& each : nodes_->members()) bypasses += each.bypasses;
    const std::lock_guard lock{mutex_};
    current_.bypasses = bypasses - std::exchange(earlier_bypasses_, bypasses);
    replying_nodes_.clear();
    return std::exchange(current_, {});
  }
  /// How many nodes have replied to the group's requests since the previous reading.
  std::size_t replying_nodes() const {
    const std::lock_guard lock{mutex_};
    return replying_nodes_.size();
  }

 private:
  static constexpr std::chrono::milliseconds interval{5};
  static constexpr std::uint32_t keys = 30;

  struct location {
    std::string node;
  };
  struct locate {
    static constexpr std::string_view name = "bench.locate";
    std::uint32_t number = 0;
    static constexpr auto key = &locate::number;
    using reply = location;
  };
  class locator : public actor<locate> {
   public:
    location on(const locate&) { return {cluster_of(*this).self()}; }
  };

  struct request_due {};
  class observer : public actor<request_due, member_changed> {
   public:
    observer(ref<locate> group, liveness_watch* of) : group_(std::move(group)), watch_(*of) {}
    void started() {
      cluster_of(*this).follow(self());
      send_every(interval, request_due{});
    }
    void on(const request_due&) {
      ask(group_, locate{++asked_ % keys}, 5s).then([this](const result<location>& found) {
        const std::lock_guard lock{watch_.mutex_};
        if (found) watch_.replying_nodes_.insert(found->node);
      });
    }
    void on(const member_changed& change) {
      const std::lock_guard lock{watch_.mutex_};
      if (change.to != opinion::up && change.to != opinion::unknown) ++watch_.current_.suspicions;
    }

   private:
    const ref<locate> group_;
    liveness_watch& watch_;
    std::uint32_t asked_ = 0;
  };

  void sample() {
    const std::lock_guard lock{mutex_};
    for (const member& each : nodes_->members())
      if (each.opinion == opinion::up || each.opinion == opinion::suspect)
        current_.longest_silence = std::max(current_.longest_silence, each.silent_for);
  }

  cluster* nodes_ = nullptr;
  mutable std::mutex mutex_;
  reading current_;
  std::set<std::string> replying_nodes_;
  std::uint64_t earlier_bypasses_ = 0;
  std::jthread sampler_;
};

}  // namespace coppice::bench
