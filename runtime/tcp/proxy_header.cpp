// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/proxy_header_private.hpp>

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>

namespace coppice::tcp {

namespace {

constexpr std::string_view text_signature = "PROXY ";
constexpr std::string_view binary_signature{"\r\n\r\n\0\r\nQUIT\n", 12};

struct proxy_header {
  std::size_t length = 0;  ///< 0: more bytes are needed
  std::string client_address{};
};

error invalid_header(int version, const std::string& why) {
  return error{errc::invalid,
               "invalid PROXY protocol header of version " + std::to_string(version) + ": " + why};
}

std::string format_endpoint(int family, const void* ip, std::size_t port) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const std::string host = ::inet_ntop(family, ip, text.data(), text.size());
  return (family == AF_INET6 ? '[' + host + ']' : host) + ':' + std::to_string(port);
}

std::optional<std::string> parse_endpoint(int family, std::string_view host,
                                          std::string_view port) {
  in6_addr ip{};
  std::uint16_t number = 0;
  std::from_chars(port.data(), port.data() + port.size(), number);
  if (std::to_string(number) != port || host.find('\0') != std::string_view::npos ||
      ::inet_pton(family, std::string{host}.c_str(), &ip) != 1)
    return std::nullopt;
  return format_endpoint(family, &ip, number);
}

std::string_view take_word(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(std::min(line.size(), word.size() + 1));
  return word;
}

/// Section 2.1 of the specification.
result<proxy_header> parse_text_header(std::string_view bytes) {
  const std::size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos) {
    if (bytes.size() < proxy_header_parser::max_buffered) return proxy_header{};
    return invalid_header(1, "there is no CRLF in its first 107 bytes");
  }
  std::string_view line = bytes.substr(0, end).substr(text_signature.size());
  const std::string_view protocol = take_word(line);
  if (protocol == "UNKNOWN") return proxy_header{end + 2};
  if (protocol != "TCP4" && protocol != "TCP6")
    return invalid_header(1, "the protocol is not TCP4, TCP6 or UNKNOWN");
  const int family = protocol == "TCP4" ? AF_INET : AF_INET6;
  const std::string_view source = take_word(line), destination = take_word(line);
  const std::optional<std::string> client = parse_endpoint(family, source, take_word(line));
  if (!client) return invalid_header(1, "the source address or port is malformed");
  if (!parse_endpoint(family, destination, line))
    return invalid_header(1, "the destination address or port is malformed");
  return proxy_header{end + 2, *client};
}

/// Section 2.2 of the specification.
result<proxy_header> parse_binary_header(std::string_view bytes) {
  constexpr std::size_t fixed_bytes = 16, port_bytes = 2;
  constexpr std::size_t local_command = 0x20, proxy_command = 0x21;
  constexpr std::size_t unspecified = 0, ipv4 = 1, unix_family = 3, datagram = 2;
  if (bytes.size() < fixed_bytes) return proxy_header{};
  const auto byte_at = [bytes](std::size_t at) -> std::size_t {
    return static_cast<unsigned char>(bytes[at]);
  };
  const auto number_at = [&](std::size_t at) { return byte_at(at) * 256 + byte_at(at + 1); };
  const std::size_t command = byte_at(12), family = byte_at(13) / 16, protocol = byte_at(13) % 16;
  const std::size_t length = fixed_bytes + number_at(14);

  if (command == local_command) return proxy_header{length};
  if (command != proxy_command) return invalid_header(2, "the version or command is unknown");
  if (family > unix_family || protocol > datagram)
    return invalid_header(2, "the address family or transport protocol is unknown");
  if (family == unspecified || family == unix_family || protocol == unspecified)
    return proxy_header{length};

  const std::size_t ip_bytes = family == ipv4 ? sizeof(in_addr) : sizeof(in6_addr);
  const std::size_t ports_at = fixed_bytes + 2 * ip_bytes, tlvs_at = ports_at + 2 * port_bytes;
  if (length < tlvs_at) return invalid_header(2, "it is too short for its addresses");
  if (bytes.size() < tlvs_at) return proxy_header{};
  return proxy_header{length, format_endpoint(family == ipv4 ? AF_INET : AF_INET6,
                                              &bytes[fixed_bytes], number_at(ports_at))};
}

result<proxy_header> parse_proxy_header(std::string_view bytes) {
  if (bytes.starts_with(text_signature)) return parse_text_header(bytes);
  if (bytes.starts_with(binary_signature)) return parse_binary_header(bytes);
  if (text_signature.starts_with(bytes) || binary_signature.starts_with(bytes))
    return proxy_header{};
  return error{errc::invalid,
               "the connection does not begin with a PROXY protocol header; configure the proxy to "
               "send one, or turn off `proxy_protocol`"};
}

}  // namespace

result<void> proxy_header_parser::consume(std::string_view& bytes) {
  if (!bytes_to_skip_) {
    const std::size_t consumed_earlier = start_.size();
    start_ += bytes.substr(0, max_buffered - consumed_earlier);
    auto header = parse_proxy_header(start_);
    if (!header) return header.error();
    if (header->length == 0) {
      bytes = {};
      return {};
    }
    bytes_to_skip_ = header->length - consumed_earlier;
    client_address_ = std::move(header->client_address);
    std::string{}.swap(start_);
  }
  const std::size_t count = std::min(*bytes_to_skip_, bytes.size());
  bytes.remove_prefix(count);
  *bytes_to_skip_ -= count;
  return {};
}

}  // namespace coppice::tcp
