// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// Reads a partition of the mock cluster with plain Fetch requests, because librdkafka's consumer
/// does not tell a record's producer id and epoch. The mock keeps each batch as it was sent.
namespace kafka_tools {

struct appended_batch {
  std::int64_t producer_id = 0, epoch = 0, count = 0;
  std::string records;  ///< encoded, but not compressed
};

inline std::string big_endian(std::int64_t value, int bytes) {
  std::string text;
  while (bytes-- > 0) text += static_cast<char>(static_cast<std::uint64_t>(value) >> (8 * bytes));
  return text;
}

inline std::int64_t number_at(std::string_view text, std::size_t at, std::size_t bytes) {
  REQUIRE(at + bytes <= text.size());
  std::uint64_t value = 0;
  for (const char c : text.substr(at, bytes)) value = value << 8 | static_cast<unsigned char>(c);
  return static_cast<std::int64_t>(value);
}

/// Sends one request to the broker on this loopback port, and returns the response.
inline std::string call_broker(std::uint16_t port, const std::string& request) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const timeval limit{60, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  REQUIRE(::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
  const std::string frame = big_endian(static_cast<std::int64_t>(request.size()), 4) + request;
  REQUIRE(::send(fd, frame.data(), frame.size(), MSG_NOSIGNAL) > 0);
  const auto receive = [fd](std::int64_t size) {
    std::string bytes(static_cast<std::size_t>(size), '\0');
    REQUIRE(::recv(fd, bytes.data(), bytes.size(), MSG_WAITALL) == size);
    return bytes;
  };
  std::string response = receive(number_at(receive(4), 0, 4));
  ::close(fd);
  return response;
}

/// All batches of partition 0, whose leader must listen on `port`.
inline std::vector<appended_batch> appended_batches(std::uint16_t port, const std::string& topic) {
  constexpr std::int64_t fetch_key = 1, version = 4, max_bytes = 1 << 24;
  // The API, the correlation id, no client id, no replica, no wait, and `read_uncommitted`.
  const std::string head = big_endian(fetch_key, 2) + big_endian(version, 2) + big_endian(1, 4) +
                           big_endian(-1, 2) + big_endian(-1, 4) + big_endian(0, 8) +
                           big_endian(max_bytes, 4) + big_endian(0, 1);
  const std::string partition = big_endian(1, 4) +
                                big_endian(static_cast<std::int64_t>(topic.size()), 2) + topic +
                                big_endian(1, 4) + big_endian(0, 4);
  const std::size_t error_at = 8 + partition.size(), batch_at = error_at + 26;
  std::vector<appended_batch> all;
  for (std::int64_t offset = 0;; offset += all.back().count) {
    const std::string response =
        call_broker(port, head + partition + big_endian(offset, 8) + big_endian(max_bytes, 4));
    REQUIRE(number_at(response, error_at, 2) == 0);
    if (response.size() == batch_at) return all;
    // The positions are those of Kafka's record batch format, version 2.
    const std::string_view batch = std::string_view{response}.substr(batch_at);
    const auto size = static_cast<std::size_t>(12 + number_at(batch, 8, 4));
    all.push_back({number_at(batch, 43, 8), number_at(batch, 51, 2), number_at(batch, 57, 4),
                   std::string{batch.substr(61, size - 61)}});
  }
}

}  // namespace kafka_tools
