// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace coppice::detail {

/// The memory of all registries of a node, and the shares of its memory limit that they may take.
/// Entries can grow faster than the node measures its memory, so each change is counted.
/// Thread-safe.
class entry_memory {
 public:
  /// What the memory is needed for.
  enum class use : std::uint8_t {
    own_entries,
    /// More than that, so that nodes with equal limits can list all that each has accepted.
    peers_entries,
    notices,  ///< of followers that keep up
  };

  explicit entry_memory(core& home) : home_(home), budget_(buffer_budget::of(home)) {}

  core& home() const noexcept { return home_; }
  /// Values and tables change it themselves, and may outlive this object.
  const std::shared_ptr<std::atomic<std::size_t>>& sum() const noexcept { return sum_; }
  std::size_t allowed(use of) const noexcept;
  bool fits(std::size_t further_bytes, use of) const noexcept {
    return sum_->load(std::memory_order_relaxed) + further_bytes <= allowed(of);
  }

 private:
  core& home_;
  const std::shared_ptr<buffer_budget> budget_;
  const std::shared_ptr<std::atomic<std::size_t>> sum_ =
      std::make_shared<std::atomic<std::size_t>>(0);
};

}  // namespace coppice::detail
