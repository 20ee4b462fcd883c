// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/testing.hpp>

#include <coppice/runtime/http/client_link_private.hpp>

namespace coppice::testing {

http::request socket_request(std::string path) {
  return {.method = "GET",
          .path = std::move(path),
          .headers = {{"connection", "Upgrade"},
                      {"upgrade", "websocket"},
                      {"sec-websocket-version", "13"},
                      {"sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA=="}}};
}

void send_frame(const http::response& socket, std::string text) {
  if (socket.status != 101 || !socket.records)
    throw bad_result{error{errc::invalid, "the response is no socket: " + socket.body}};
  detail::client_link::of(*socket.records)->on_frame(std::move(text));
}

std::string take_output(const http::response& open) {
  std::string all;
  for (std::string part;
       open.records && !(part = detail::client_link::take(*open.records)).empty();)
    all += part;
  return all;
}

}  // namespace coppice::testing
