// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/writer.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/supervision/calls.hpp>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

/// The actor protocol between nodes: message kinds and the parts that they share.
namespace coppice::wire {

/// The first byte of each message. Documented in docs/internals/wire.md; never renumbered.
enum class message_kind : std::uint8_t {
  event = 1,
  request = 2,
  reply = 3,
  failure = 4,
  credit = 5,
  resolve = 6,
  resolved = 7,
  unresolved = 8,
  release = 9,
  watch = 10,
  unwatch = 11,
  link = 12,
  unlink = 13,
  signal = 14,
  ended = 15,
  progress = 16,
  traced = 17,  ///< a trace context, followed by an event or a request
  one_way_request = 18,
};

/// Names of operations that are not events but need a permission.
inline constexpr std::string_view watch_permission = "coppice.watch";
inline constexpr std::string_view link_permission = "coppice.link";
inline constexpr std::string_view exit_permission = "coppice.exit";

/// A message being written, in a reused per-thread buffer. A thread writes one at a time.
class draft : public detail::writer {
 public:
  draft(message_kind what, detail::ref_port* refs) : writer(blank(), refs) {
    unsigned_integer(static_cast<std::uint64_t>(what));
  }
  draft(message_kind what, detail::ref_port* refs,
        const std::optional<detail::trace_context>& trace)
      : writer(blank(), refs) {
    if (trace) [[unlikely]] {
      unsigned_integer(static_cast<std::uint64_t>(message_kind::traced));
      text(detail::pack_context_for_peer(*trace));
      trace_bytes_ = kept().size();
    }
    unsigned_integer(static_cast<std::uint64_t>(what));
  }
  std::span<const std::byte> bytes() const noexcept { return kept(); }
  std::span<const std::byte> bytes_without_trace() const noexcept {
    return bytes().subspan(trace_bytes_);
  }

 private:
  static std::vector<std::byte>& kept() noexcept;
  static std::vector<std::byte>& blank() noexcept {
    kept().clear();
    return kept();
  }

  std::size_t trace_bytes_ = 0;
};

void put_causes(detail::writer& to, const cause_ptr& chain, std::string_view node);
bool get_causes(detail::reader& from, cause_ptr& chain);
void put_reason(detail::writer& to, const exit_reason& why, std::string_view node);
bool get_reason(detail::reader& from, exit_reason& why);
/// Sends the end notices of an actor of `node` to the watcher that the peer knows by `handle` and
/// whose incarnation is `watcher`.
void put_ended(detail::writer& to, std::uint32_t handle, const ended& e, std::uint32_t watcher,
               std::string_view node);

/// The schema of an event that has fields which the receiver does not know.
struct event_schema {
  std::string_view shape, names;
};
/// What follows an event on the wire.
struct route {
  bool present = false;
  detail::forwarding forwarded = detail::forwarding::none;  ///< of a one-way event
  detail::call_mark mark{};  ///< of a request, without `delivery` and `original`
  detail::tick timeout = 0;  ///< of a delivery; 0: it is not one
  detail::delivery_progress progress{};
  std::optional<detail::request_key> key{};
  std::optional<event_schema> schema{};
  bool follows_gap = false;  ///< of a channel's event: an earlier one was lost on the way here
};

/// Follows an event that a group has forwarded: marks it as forwarded and carries its request id.
void put_route(detail::writer& to, const detail::node& x,
               const std::optional<event_schema>& schema = {});
/// Reads the route, if there is one. Strings are views into the message.
bool get_route(detail::reader& from, bool of_request, route& into);
/// Marks `x`, which the node `peer` has sent, as the route says.
void apply_route(route& found, detail::node& x, std::string_view peer);

/// Fields that a newer build has appended.
bool skip_rest(detail::reader& from, std::size_t fields);
/// An error code from a newer build is read as `crashed`, because a retry cannot be assumed safe.
errc known_code(std::uint8_t code) noexcept;
/// A path as a peer may name it.
bool get_path(detail::reader& from, std::string_view& path);

template <class T>
bool get_number(detail::reader& from, T& value) {
  std::uint64_t wide = 0;
  if (!from.unsigned_integer(wide)) return false;
  if (wide > std::numeric_limits<T>::max()) return from.fail("a number is out of range");
  value = static_cast<T>(wide);
  return true;
}

}  // namespace coppice::wire
