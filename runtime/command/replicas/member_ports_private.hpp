// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>

#include <string>
#include <thread>

/// A member's ports before etcd takes them. Addresses are "host:port".
namespace coppice::command {

struct bound_port {
  unique_fd socket;
  std::string numeric_address;  ///< etcd does not listen at a host name
};
result<bound_port> bind_port(const std::string& address);

/// Sends `greeting` to each client of the socket, until the returned thread is destroyed.
std::jthread greet_clients(unique_fd listening, std::string greeting);
/// Waits for a second at most.
bool is_greeted_at(const std::string& address, const std::string& greeting);

}  // namespace coppice::command
