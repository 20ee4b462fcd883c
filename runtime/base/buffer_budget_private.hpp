// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/peer_progress_private.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <tuple>
#include <utility>

namespace coppice::detail {

struct core;

/// Keeps data for a receiver that is not ready for it, such as a connection's peer.
class buffer_holder {
 public:
  /// Frees the data, now or soon, and reports that loss. Any thread may call it, and repeatedly.
  virtual void release_buffers() = 0;

 protected:
  ~buffer_holder() = default;
};

/// Bounds the sum of a node's buffers by its memory limit. They can grow faster than the node
/// measures its memory, so their holders report each change. Thread-safe.
///
/// Above the *allowance*, stalled holders are released, and large responses are refused. Only
/// above the *maximum* are the other holders released.
class buffer_budget {
 public:
  static constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max();
  /// Holders are counted in whole units, so that small buffers need no lock.
  static constexpr std::size_t unit_bytes = 4'096;

  /// One holder's part of the sum. Calls must not overlap.
  class account {
   public:
    /// Without a budget, nothing is counted.
    explicit account(std::shared_ptr<buffer_budget> in) noexcept : budget_(std::move(in)) {}
    account(const account&) = delete;
    account& operator=(const account&) = delete;
    ~account() {
      if (units_ > 0) replace(0, pace_, {});
    }

    /// `bytes`: all that `holder` has allocated. It may hold its own locks.
    template <class Holder>
    void set(std::size_t bytes, pace of_receiver, Holder& holder) {
      if (budget_ && (bytes / unit_bytes != units_ || (units_ > 0 && of_receiver != pace_)))
        replace(bytes / unit_bytes, of_receiver, holder.weak_from_this());
    }
    /// See `buffer_budget::enforce`. It may overlap with `set`.
    void enforce() const {
      if (budget_) budget_->enforce();
    }

   private:
    void replace(std::size_t units, pace of_receiver, std::weak_ptr<buffer_holder> holder);

    const std::shared_ptr<buffer_budget> budget_;
    std::size_t units_ = 0;
    std::uint64_t number_ = 0;
    pace pace_ = pace::unknown;
  };

  static std::shared_ptr<buffer_budget> of(core& home);

  /// Sets how much the holders may keep, from a reading of the node's memory. A `limit` of 0, as
  /// before the first call, allows any amount.
  void on_reading(std::uint64_t limit, std::uint64_t used);
  /// Returns the bytes that now count towards that limit.
  using meter = std::function<std::optional<std::uint64_t>(std::uint64_t limit)>;
  /// The budget measures again before it releases a holder, because an allocator may keep what
  /// earlier ones have freed. The previous meter is not called after this returns.
  void set_meter(meter of_node);
  /// Releases holders until the rest fits. Call it after growing, and without any lock that a
  /// `release_buffers` takes.
  void enforce() {
    if (held_ > allowed_) release_for(0);
  }
  /// Like `enforce`, before a buffer that can still be refused. False: it does not fit.
  bool make_room(std::size_t bytes);
  /// Whether the node must take no further work, or holders that make progress would have to go.
  /// One large holder alone does not cause that.
  bool is_exhausted() {
    return held_ > exhausted_from_ && held_ > exhausted_from_ + largest_bytes();
  }
  bool has_limit() const noexcept { return limit_ != 0; }
  std::uint64_t limit_bytes() const noexcept { return limit_; }
  std::size_t held_bytes() const noexcept { return held_; }
  std::size_t allowed_bytes() const noexcept { return allowed_; }

 private:
  /// The pace, the units, and a number that falls with each change. Among equals, the last one has
  /// thus been unchanged for longest.
  using rank = std::tuple<pace, std::size_t, std::uint64_t>;
  using holder_map = std::map<rank, std::weak_ptr<buffer_holder>>;

  std::size_t held_by(pace of) const noexcept { return by_pace_[static_cast<std::size_t>(of)]; }
  std::size_t largest_bytes();
  void add(const rank& at, std::weak_ptr<buffer_holder> holder);
  std::weak_ptr<buffer_holder> remove(holder_map::iterator holder);
  holder_map::iterator next_to_release(std::size_t further_bytes);
  void set_limits(std::uint64_t limit, std::uint64_t used);
  /// `uncounted_bytes` are allocated, and are about to be counted.
  void measure_again(std::size_t uncounted_bytes);
  void release_for(std::size_t further_bytes);

  std::atomic<std::size_t> held_{0}, allowed_{unlimited};
  std::atomic<std::size_t> maximum_{unlimited}, exhausted_from_{unlimited};
  std::atomic<std::size_t> maximum_with_readers_{unlimited};
  std::array<std::atomic<std::size_t>, 4> by_pace_{};
  std::atomic<std::uint64_t> limit_{0};
  std::mutex meter_mutex_;
  meter meter_;
  std::chrono::steady_clock::time_point next_measurement_{};
  std::mutex mutex_;
  holder_map holders_;
  std::uint64_t next_number_ = std::numeric_limits<std::uint64_t>::max();
};

}  // namespace coppice::detail
