// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/trace_context.hpp>

#include <coppice/actors/detail/hex_private.hpp>

#include <algorithm>
#include <charconv>
#include <cstddef>

namespace coppice::detail {

namespace {

constexpr std::size_t traceparent_size = 55, packed_context_size = 26, deferral_size = 46;
constexpr unsigned sampled_flag = 1, untraced_flag = 2, random_flag = 4, state_flag = 8;

/// W3C Trace Context allows only lower case.
std::optional<std::uint64_t> lower_hex_value(std::string_view text) noexcept {
  const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); };
  if (!std::all_of(text.begin(), text.end(), is_digit)) return std::nullopt;
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value, 16);
  return value;
}

void append_big_endian(std::string& to, std::uint64_t x) {
  for (int shift = 56; shift >= 0; shift -= 8) to += static_cast<char>(x >> shift & 0xff);
}

std::uint64_t big_endian_at(std::string_view bytes, std::size_t at) noexcept {
  std::uint64_t x = 0;
  for (const char c : bytes.substr(at, 8)) x = x << 8 | static_cast<unsigned char>(c);
  return x;
}

}  // namespace

std::string hex_of(std::uint64_t span) {
  std::string text;
  append_hex(text, span, 16);
  return text;
}

std::string hex_of(const trace_id& id) { return hex_of(id.high) + hex_of(id.low); }

std::optional<trace_id> parse_trace_id(std::string_view text) noexcept {
  if (text.size() != 32) return std::nullopt;
  const auto high = lower_hex_value(text.substr(0, 16)), low = lower_hex_value(text.substr(16));
  if (!high || !low || (*high == 0 && *low == 0)) return std::nullopt;
  return trace_id{*high, *low};
}

std::string to_traceparent(const trace_context& x) {
  return "00-" + hex_of(x.trace) + '-' + hex_of(x.parent) + "-0" +
         std::to_string((x.sampled ? 1 : 0) | (x.has_random_id ? 2 : 0));
}

std::optional<trace_context> parse_traceparent(std::string_view text) noexcept {
  if (text.size() < traceparent_size || text[2] != '-' || text[35] != '-' || text[52] != '-')
    return std::nullopt;
  const auto version = lower_hex_value(text.substr(0, 2));
  const auto trace = parse_trace_id(text.substr(3, 32));
  const auto parent = lower_hex_value(text.substr(36, 16));
  const auto flags = lower_hex_value(text.substr(53, 2));
  if (!version || *version == 0xff || !trace || !parent || *parent == 0 || !flags)
    return std::nullopt;
  // Only a later version may append fields.
  if (text.size() > traceparent_size && (*version == 0 || text[traceparent_size] != '-'))
    return std::nullopt;
  return trace_context{*trace, *parent, (*flags & 1) != 0, 0, {}, (*flags & 2) != 0};
}

std::shared_ptr<const std::string> parse_tracestate(std::string_view text) {
  constexpr std::size_t max_bytes = 512;  // W3C Trace Context, 3.3.1.5
  if (text.size() > max_bytes) text = text.substr(0, text.rfind(',', max_bytes));
  const auto is_allowed = [](char c) { return (c >= ' ' && c <= '~') || c == '\t'; };
  if (text.empty() || text.size() > max_bytes || !std::all_of(text.begin(), text.end(), is_allowed))
    return nullptr;
  return std::make_shared<const std::string>(text);
}

std::string deferral_text(const deferral_tag& x) {
  if (!x) return {};
  std::string text = hex_of(x.sender) + hex_of(x.id);
  append_hex(text, static_cast<std::uint64_t>(x.requested_at), 12);
  append_hex(text, (x.equals_request ? 1 : 0) | (x.is_own_request ? 2 : 0), 2);
  return text;
}

deferral_tag parse_deferral(std::string_view text) noexcept {
  if (text.size() < deferral_size) return {};
  const auto sender = lower_hex_value(text.substr(0, 16));
  const auto id = lower_hex_value(text.substr(16, 16));
  const auto time = lower_hex_value(text.substr(32, 12));
  const auto flags = lower_hex_value(text.substr(44, 2));
  if (!sender || *sender == 0 || !id || !time || !flags) return {};
  return {*sender, *id, static_cast<std::int64_t>(*time), (*flags & 1) != 0, (*flags & 2) != 0};
}

std::string pack_context(const trace_context& x) {
  const bool is_untraced = x.trace == trace_id{};
  std::string bytes;
  if (is_untraced && !x.deferral) return bytes;
  bytes.reserve(packed_context_size);
  // The stored form has no trace id 0.
  for (const std::uint64_t word : {x.trace.high, is_untraced ? 1 : x.trace.low, x.parent})
    append_big_endian(bytes, word);
  bytes += static_cast<char>((x.sampled ? sampled_flag : 0) | (is_untraced ? untraced_flag : 0) |
                             (x.has_random_id ? random_flag : 0));
  bytes += static_cast<char>(x.depth);
  return bytes += deferral_text(x.deferral);
}

std::string pack_context_for_peer(const trace_context& x) {
  std::string bytes = pack_context(x);
  if (!x.state || bytes.empty()) return bytes;
  bytes[24] = static_cast<char>(bytes[24] | state_flag);
  bytes.resize(packed_context_size + deferral_size, '0');
  return bytes + *x.state + '\0';
}

std::optional<trace_context> unpack_context(std::string_view bytes) noexcept {
  if (bytes.size() < packed_context_size) return std::nullopt;
  const trace_id trace{big_endian_at(bytes, 0), big_endian_at(bytes, 8)};
  if (trace == trace_id{}) return std::nullopt;
  const unsigned flags = static_cast<unsigned char>(bytes[24]);
  const deferral_tag tag = parse_deferral(bytes.substr(packed_context_size));
  if (tag && (flags & untraced_flag) != 0) return trace_context{.deferral = tag};
  const std::string_view state =
      bytes.substr(std::min(bytes.size(), packed_context_size + deferral_size));
  return trace_context{
      trace,
      big_endian_at(bytes, 16),
      (flags & sampled_flag) != 0,
      static_cast<std::uint8_t>(bytes[25]),
      tag,
      (flags & random_flag) != 0,
      (flags & state_flag) != 0 ? parse_tracestate(state.substr(0, state.find('\0'))) : nullptr};
}

}  // namespace coppice::detail
