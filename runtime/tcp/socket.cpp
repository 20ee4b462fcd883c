// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket.hpp>

#include <coppice/runtime/tcp/socket_core_private.hpp>

#include <array>

namespace coppice::tcp {

std::string_view name(close_reason why) noexcept {
  constexpr auto names = std::to_array<std::string_view>(
      {"none", "closed", "peer_closed", "incomplete_frame", "broken", "frame_too_large",
       "slow_peer", "idle", "buffer_limit", "drained", "revoked", "quarantined", "mailbox_full",
       "handshake_failed", "connection_limit", "low_memory", "start_failed"});
  static_assert(names.size() == close_reason_count);
  const auto index = static_cast<std::size_t>(why);
  return index < names.size() ? names[index] : "unknown";
}

bool socket::write(std::string_view bytes) const { return core_ && core_->write(bytes); }

void socket::close() const {
  if (core_) core_->close(close_reason::closed);
}

std::size_t socket::unsent_bytes() const { return core_ ? core_->unsent_bytes() : 0; }
std::string socket::peer_address() const { return core_ ? core_->peer_address() : ""; }
std::string socket::peer_name() const { return core_ ? core_->peer_name() : ""; }
close_reason socket::why_closed() const { return core_ ? core_->reason() : close_reason::closed; }
std::uint64_t socket::number() const noexcept { return core_ ? core_->number() : 0; }

}  // namespace coppice::tcp
