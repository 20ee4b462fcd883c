// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The client's side of a router's sockets and event streams, for tests without a listener.
/// Destroying the response disconnects.

#include <coppice/runtime/http/http.hpp>

namespace coppice::testing {

/// A request with the headers of a WebSocket handshake, for tests of a router without a listener.
/// Destroying the response disconnects.
///
///     http::response socket = *run.ask(router, testing::socket_request("/lockers/7/socket"));
///     testing::send_frame(socket, R"({"battery":80})");
///     run.advance(1s);
///     CHECK(testing::take_output(socket) == "{\"reply\":{}}\n");
http::request socket_request(std::string path);
/// Sends a text frame from the socket's client. Throws `bad_result` unless the response is a
/// socket. Wait for one answer before the next frame.
void send_frame(const http::response& socket, std::string text);
/// What has been sent since the last call: a socket's frames as lines, or a stream's bytes.
std::string take_output(const http::response& open);

}  // namespace coppice::testing
