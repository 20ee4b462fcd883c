// SPDX-License-Identifier: BSD-3-Clause
// Any bytes as a TCP stream. The first three choose the framing, the limit and the size of the
// reads. The frames do not depend on the reads, encode to the same stream, and respect the limit.
#include "fuzz.hpp"

#include <coppice/runtime/tcp/framing_private.hpp>

#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

using coppice::tcp::frame_decoder;
using coppice::tcp::framing;
using fuzz::require;

namespace {

struct decoded {
  std::vector<std::string> frames;
  bool is_refused = false;

  bool operator==(const decoded&) const = default;
};

frame_decoder::outcome next_frame(frame_decoder& from, const framing& rules, std::string& payload) {
  const auto outcome = from.next(rules, payload);
  if (outcome != frame_decoder::outcome::needs_search) return outcome;
  coppice::tcp::byte_queue bytes = from.lend();
  const std::size_t length = *rules.finder(bytes.view());
  from.on_searched(std::move(bytes), length);
  return from.next(rules, payload);
}

/// A line, and then as many bytes as its first byte says.
std::size_t find_line_and_body(std::string_view bytes) {
  const std::size_t line = bytes.find('\n') + 1;
  return line == 0 ? 0 : line + static_cast<unsigned char>(bytes[0]) % 16;
}

decoded decode(const framing& rules, std::string_view stream, std::size_t read_size) {
  decoded all;
  frame_decoder decoder;
  for (std::size_t at = 0; at < stream.size() && !all.is_refused; at += read_size) {
    decoder.input() += stream.substr(at, read_size);
    std::string payload;
    auto outcome = next_frame(decoder, rules, payload);
    for (; outcome == frame_decoder::outcome::complete;
         outcome = next_frame(decoder, rules, payload))
      all.frames.push_back(payload);
    all.is_refused = outcome == frame_decoder::outcome::too_large;
    require(all.is_refused || decoder.buffered() < rules.max_frame_bytes + 4,
            "the buffer exceeds a frame");
  }
  return all;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 3) return 0;
  const std::array<framing, 8> framings{
      {{}, {1}, {2}, {4}, {0, "\n"}, {0, "\r\n"}, {0, "\n\n"}, {0, "aba"}}};
  const bool is_raw = data[0] % framings.size() == 0;
  framing rules = framings.at(data[0] % framings.size());
  rules.max_frame_bytes = 1 + std::size_t{2} * data[1];
  const std::string_view stream{reinterpret_cast<const char*>(data) + 3, size - 3};

  const framing searched{.max_frame_bytes = rules.max_frame_bytes, .finder = find_line_and_body};
  require(decode(searched, stream, std::size_t{1} + data[2]) == decode(searched, stream, size),
          "a function's frames depend on the reads");

  const decoded pieces = decode(rules, stream, std::size_t{1} + data[2]);
  require(is_raw || pieces == decode(rules, stream, size), "the frames depend on the reads");
  std::string encoded;
  for (const std::string& payload : pieces.frames) {
    require(payload.size() <= rules.max_frame_bytes, "a frame exceeds the limit");
    require(!rules.refusal_of(payload), "a frame that was read cannot be written");
    rules.append_frame(encoded, payload);
  }
  require(is_raw ? stream == encoded : stream.starts_with(encoded),
          "the frames are not the stream");
  if (is_raw) return 0;

  std::string one;
  rules.max_frame_bytes = size;
  rules.append_frame(one, stream);
  const bool survives = decode(rules, one, size) == decoded{{std::string{stream}}};
  require(survives == !rules.refusal_of(stream), "a write is refused or accepted wrongly");
  return 0;
}
