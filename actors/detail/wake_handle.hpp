// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstdint>

namespace coppice::detail {

/// Locates one entry of the `clockwork`, so that it can be moved or removed in constant time.
///
/// Only one thread at a time may pass a handle to `arm` or `cancel`. The handle must outlive its
/// entry: either it belongs to the cell that is woken, or its owner cancels it.
class wake_handle {
  friend class clockwork;

  // While there is an entry, these two are guarded by the mutex of its shard.
  std::uint32_t index_ = 0;
  std::uint16_t slot_ = 0;
  std::uint8_t shard_ = 0;
  std::atomic<bool> has_entry_{false};
};

}  // namespace coppice::detail
