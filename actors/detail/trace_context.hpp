// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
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

struct trace_context {
  trace_id trace{};
  std::uint64_t parent = 0;  ///< the sender's span; 0: the trace begins with this message
  bool sampled = false;  ///< false: the context is passed on, and no span is recorded
  std::uint8_t depth = 0;
  bool operator==(const trace_context&) const = default;
};

/// 32 and 16 lower-case hexadecimal digits.
std::string hex_of(const trace_id& id);
std::string hex_of(std::uint64_t span);
std::optional<trace_id> parse_trace_id(std::string_view text) noexcept;

/// The W3C header, which has no depth. An invalid one gives nothing.
std::string to_traceparent(const trace_context& x);
std::optional<trace_context> parse_traceparent(std::string_view text) noexcept;

/// The binary form, for the wire and the store. Later releases may append bytes.
std::string pack_context(const trace_context& x);
std::optional<trace_context> unpack_context(std::string_view bytes) noexcept;

}  // namespace coppice::detail
