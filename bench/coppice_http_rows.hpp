// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Our rows about HTTP.
namespace coppice::bench {

void http_door(std::chrono::seconds);
void http_routes(std::chrono::seconds);
void socket_echo(std::chrono::seconds);
void socket_idle(std::chrono::seconds);
void http_client(std::chrono::seconds);

}  // namespace coppice::bench
