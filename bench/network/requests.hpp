// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "connection.hpp"

#include <cstddef>
#include <stdexcept>
#include <string>
#include <string_view>

/// What the client sends, and how it recognises a correct response.
namespace coppice::bench::network {

/// `count` frames of 64 bytes, each after its length. The content depends on `number`.
inline std::string echo_frames(unsigned number, unsigned count = 1) {
  std::string frames;
  for (unsigned i = 0; i < count; ++i) {
    std::string payload = std::to_string(number) + '.' + std::to_string(i);
    payload.resize(64, ' ');
    frames += std::string{'\0', 64} + payload;
  }
  return frames;
}

/// Five headers and 12 bytes of JSON.
inline std::string post_to_counter(unsigned key) {
  return "POST /counters/" + std::to_string(key) +
         " HTTP/1.1\r\nHost: bench\r\nUser-Agent: coppice-bench\r\nAccept: application/json\r\n"
         "Content-Type: application/json\r\nContent-Length: 12\r\n\r\n{\"amount\":1}";
}

inline std::string get(const std::string& path, const std::string& headers = {}) {
  return "GET " + path + " HTTP/1.1\r\nHost: bench\r\n" + headers + "\r\n";
}

inline std::string open_websocket() {
  return get("/socket",
             "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
             "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n");
}

/// Whether `received` is the whole response to `request`. Of a stream or a WebSocket, that is the
/// head. Throws if the echo differs, or if the status is not a success.
inline bool is_answered(std::string_view request, std::string_view received) {
  if (request.front() == '\0') {
    if (!request.starts_with(received)) throw std::runtime_error("a frame was not echoed");
    return received.size() == request.size();
  }
  const std::size_t head = received.find("\r\n\r\n");
  if (head == std::string_view::npos) return false;
  if (!received.starts_with("HTTP/1.1 200") && !received.starts_with("HTTP/1.1 101"))
    throw std::runtime_error("a request has failed: " + std::string{received});
  constexpr std::string_view field = "Content-Length: ";
  const std::size_t length = received.find(field);
  if (length > head) return true;
  return received.size() >=
         head + 4 + std::stoul(std::string{received.substr(length + field.size(), 10)});
}

/// Sends one request, and returns its response.
inline std::string round_trip(connection& with, std::string_view request) {
  with.send(request);
  std::string received;
  do with.receive(received);
  while (!is_answered(request, received));
  return received;
}

}  // namespace coppice::bench::network
