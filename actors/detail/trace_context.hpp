// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

/// The position of a message in a trace, and its encodings. See docs/internals/tracing.md.
namespace coppice::detail {

struct trace_id {
  std::uint64_t high = 0, low = 0;
  bool operator==(const trace_id&) const = default;
};

/// A trace ends after this many turns in a row, so that actors that loop do not record forever.
inline constexpr std::uint8_t max_trace_depth = 200;

/// Identifies an event that a durable actor has sent with the idempotency key of the request that
/// it was handling. It travels with the trace context, but only up to the program's next handler.
struct deferral_tag {
  std::uint64_t sender = 0;  ///< a hash of its record's key; 0: there is no tag
  std::uint64_t id = 0;
  std::int64_t requested_at = 0;  ///< when the caller's request ran, in milliseconds since 1970
  bool equals_request = false;
  bool is_own_request = false;  ///< the actor had delivered the request to itself
  explicit operator bool() const noexcept { return sender != 0; }
  bool operator==(const deferral_tag&) const = default;
};

struct trace_context {
  trace_id trace{};  ///< 0: the message is in no trace
  std::uint64_t parent = 0;  ///< the sender's span; 0: the trace begins with this message
  bool sampled = false;  ///< false: the context is passed on, and no span is recorded
  std::uint8_t depth = 0;
  deferral_tag deferral{};
  bool has_random_id = false;  ///< the flag of W3C Trace Context, level 2
  std::shared_ptr<const std::string> state{};  ///< the header `tracestate`; null: none
  bool operator==(const trace_context&) const = default;
};

/// 32 and 16 lower-case hexadecimal digits.
std::string hex_of(const trace_id& id);
std::string hex_of(std::uint64_t span);
std::optional<trace_id> parse_trace_id(std::string_view text) noexcept;

/// The W3C header, which has no depth. An invalid one gives nothing.
std::string to_traceparent(const trace_context& x);
std::optional<trace_context> parse_traceparent(std::string_view text) noexcept;
/// Drops the entries beyond 512 bytes. Null if none is left, or the text is not printable ASCII.
std::shared_ptr<const std::string> parse_tracestate(std::string_view text);

/// A tag in hexadecimal digits, or the empty text for none. An invalid text gives none.
std::string deferral_text(const deferral_tag& x);
deferral_tag parse_deferral(std::string_view text) noexcept;

/// The binary form, for the wire and the store; empty without a trace and a tag. Later releases may
/// append bytes.
std::string pack_context(const trace_context& x);
/// The same with its `state`, which is not stored.
std::string pack_context_for_peer(const trace_context& x);
std::optional<trace_context> unpack_context(std::string_view bytes) noexcept;

}  // namespace coppice::detail
