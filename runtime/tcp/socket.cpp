// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/tcp/socket_core_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>

#include <array>

namespace coppice::tcp {

namespace {

/// Gives a request to the socket itself, so that it passes through no mailbox.
struct room_asker {
  void ask(detail::cell* to, detail::request* x, detail::waiting& wait, std::int64_t ms) const {
    if (!caller.prepare_ask(to, x, wait, ms)) return;
    if (core) core->await_room(detail_slot::make<room_request>(x));
    else detail::answer_failed(x, errc::unreachable, make_cause("the socket is not connected"));
  }

  detail::cell& caller;
  socket_core* core;
};

}  // namespace

std::string_view name(close_reason why) noexcept {
  constexpr auto names = std::to_array<std::string_view>(
      {"none", "closed", "peer_closed", "incomplete_frame", "broken", "frame_too_large",
       "slow_peer", "idle", "buffer_limit", "drained", "revoked", "quarantined", "mailbox_full",
       "handshake_failed", "connection_limit", "low_memory", "start_failed", "invalid_frame"});
  static_assert(names.size() == close_reason_count);
  const auto index = static_cast<std::size_t>(why);
  return index < names.size() ? names[index] : "unknown";
}

bool socket::write(std::string_view bytes) const { return core_ && core_->write(bytes); }

void socket::close() const {
  if (core_) core_->close(close_reason::closed);
}

void socket::half_close() const {
  if (core_) core_->half_close();
}

asked<room_request> socket::room(const actor_base& self, std::chrono::milliseconds deadline) const {
  const room_asker asker{detail::cell_of::get(self), core_.get()};
  return detail_asked::make(asker, &detail::socket_registry::of(asker.caller.home()).service(),
                            room_request{}, deadline.count());
}

void socket::idle_timeout(std::chrono::milliseconds timeout) const {
  const tick checked = checked_idle_ms(timeout);
  if (core_) core_->set_idle_timeout(checked);
}

std::size_t socket::unsent_bytes() const { return core_ ? core_->unsent_bytes() : 0; }
std::string socket::peer_address() const { return core_ ? core_->peer_address() : ""; }
std::string socket::peer_name() const { return core_ ? core_->peer_name() : ""; }
close_reason socket::why_closed() const { return core_ ? core_->reason() : close_reason::closed; }
std::uint64_t socket::number() const noexcept { return core_ ? core_->number() : 0; }

}  // namespace coppice::tcp
