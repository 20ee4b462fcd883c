// SPDX-License-Identifier: BSD-3-Clause
// Any bytes as the start of a connection from a proxy. The first one chooses the size of the reads.
// The outcome does not depend on the reads, and the parser takes exactly the header's bytes.
#include "fuzz.hpp"

#include <coppice/runtime/tcp/proxy_header_private.hpp>

#include <string>
#include <string_view>

using coppice::tcp::proxy_header_parser;
using fuzz::require;

namespace {

struct parsed {
  bool is_complete = false;
  std::string failure{}, client{}, payload{};

  bool operator==(const parsed&) const = default;
};

parsed parse(std::string_view stream, std::size_t read_size) {
  proxy_header_parser parser;
  std::string payload;
  for (std::size_t at = 0; at < stream.size(); at += read_size) {
    std::string_view bytes = stream.substr(at, read_size);
    if (const auto valid = parser.consume(bytes); !valid)
      return {.failure = valid.error().why()->what};
    require(parser.buffered() < proxy_header_parser::max_buffered, "the buffer exceeds its limit");
    require(parser.is_complete() || bytes.empty(), "bytes are passed on before the header's end");
    payload += bytes;
  }
  return {parser.is_complete(), {}, parser.client_address(), payload};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1) return 0;
  const std::string_view stream{reinterpret_cast<const char*>(data) + 1, size - 1};
  const parsed whole = parse(stream, size);
  require(whole == parse(stream, std::size_t{1} + data[0]), "the outcome depends on the reads");
  if (!whole.is_complete) return 0;

  const std::size_t length =
      stream[0] == 'P' ? stream.find("\r\n") + 2 : 16 + std::size_t{256} * data[15] + data[16];
  require(whole.payload == stream.substr(length), "the payload is not what follows the header");
  require(whole.client.find_first_not_of("0123456789abcdef.:[]") == std::string::npos,
          "the client's address is not numeric");
  return 0;
}
