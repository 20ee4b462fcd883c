// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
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
class buffer_budget {
 public:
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
      if (units_ > 0) replace(0, {});
    }

    /// `bytes`: all that `holder` has allocated. It may hold its own locks.
    template <class Holder>
    void set(std::size_t bytes, Holder& holder) {
      if (budget_ && bytes / unit_bytes != units_)
        replace(bytes / unit_bytes, holder.weak_from_this());
    }
    /// See `buffer_budget::enforce`. It may overlap with `set`.
    void enforce() const {
      if (budget_) budget_->enforce();
    }

   private:
    void replace(std::size_t units, std::weak_ptr<buffer_holder> holder);

    const std::shared_ptr<buffer_budget> budget_;
    std::size_t units_ = 0;
    std::uint64_t number_ = 0;
  };

  static std::shared_ptr<buffer_budget> of(core& home);

  /// Sets how much the holders may keep, from a reading of the node's memory. A `limit` of 0, as
  /// before the first call, allows any amount.
  void on_reading(std::uint64_t limit, std::uint64_t used);
  /// Releases the largest holders until the rest fits. Call it after growing, and without any lock
  /// that a `release_buffers` takes.
  void enforce();
  std::size_t held_bytes() const noexcept { return held_; }
  std::size_t allowed_bytes() const noexcept { return allowed_; }

 private:
  std::atomic<std::size_t> held_{0}, allowed_{std::numeric_limits<std::size_t>::max()};
  std::mutex mutex_;
  /// By units, and then by a number that falls with each change. Among equals, the last one has
  /// thus made no progress for longest.
  std::map<std::pair<std::size_t, std::uint64_t>, std::weak_ptr<buffer_holder>> holders_;
  std::uint64_t next_number_ = std::numeric_limits<std::uint64_t>::max();
};

}  // namespace coppice::detail
