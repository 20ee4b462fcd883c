// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <atomic>
#include <cstdint>
#include <memory>

namespace coppice::detail {

/// Limits the size of the requests that wait outside a mailbox, as in the wait queue of a pool, to
/// another `mailbox_bytes`. Sizes are in KiB.
class wait_budget {
  using counter = std::atomic<std::uint64_t>;
  struct releaser {
    std::shared_ptr<counter> owner;
    std::uint32_t kib;
    void operator()(counter* used) const noexcept { *used -= kib; }
  };

 public:
  static constexpr const char* refusal =
      "the waiting requests have reached the limit `mailbox_bytes`";
  /// Any thread may destroy it, also after the budget.
  using share = std::unique_ptr<counter, releaser>;

  explicit wait_budget(const cell& receiver) : limit_(receiver.mailbox_kib()) {}

  /// A request that exceeds the limit by itself fits alone. Critical ones have a reserve.
  bool fits(std::uint32_t kib, bool is_critical = false) const noexcept {
    return kib == 0 || *used_ == 0 || *used_ + kib <= limit_ + (is_critical ? limit_ / 10 : 0);
  }
  share take(std::uint32_t kib) noexcept {
    if (kib == 0) return {};
    *used_ += kib;
    return {used_.get(), releaser{used_, kib}};
  }

 private:
  const std::uint64_t limit_;
  const std::shared_ptr<counter> used_ = std::make_shared<counter>(0);
};

}  // namespace coppice::detail
