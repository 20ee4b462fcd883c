// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_feed.hpp>

#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

/// A mailbox does not tell its actor what it has refused. But if n messages have filled its bytes,
/// then one of them, times the number of messages from it on, has at least 1 / (1 + ln n) of those
/// bytes. That is more than a sixteenth at any capacity.
bool may_have_overflowed(const cell& feed, std::uint32_t kib) noexcept {
  const std::uint64_t messages = std::uint64_t{feed.depth()} + 1;
  return messages >= lane::max_capacity / 2 ||
         (messages > 1 && messages * kib * 1'024 >= feed.home().mailbox_bytes / 16);
}

}  // namespace coppice::detail
