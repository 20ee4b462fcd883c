// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/running_nodes.hpp>

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

namespace coppice::command {

namespace {

/// Ordered so that the maximum describes a host with several addresses.
enum class port_state : std::uint8_t { unknown, closed, open };

/// Returns 0 or an error number.
int try_tcp_connect(const addrinfo& to) {
  constexpr int timeout_ms = 2'000;
  const unique_fd socket{::socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  if (!socket) return errno;
  if (::connect(socket.get(), to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS) return errno;
  pollfd connected{socket.get(), POLLOUT, 0};
  int failure = ETIMEDOUT;
  socklen_t size = sizeof failure;
  if (::poll(&connected, 1, timeout_ms) > 0)
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &failure, &size);
  return failure;
}

port_state port_state_of(int failure) {
  if (failure == 0) return port_state::open;
  return failure == ECONNREFUSED || failure == ENOENT ? port_state::closed : port_state::unknown;
}

port_state probe_port(const detail::endpoint& at) {
  if (!at.unix_path.empty()) return port_state_of(unique_fd{store::dial(at.unix_path)} ? 0 : errno);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  port_state state = port_state::unknown;
  if (::getaddrinfo(at.host.c_str(), std::to_string(at.port).c_str(), &hints, &found) != 0)
    return state;
  for (const addrinfo* one = found; one; one = one->ai_next)
    state = std::max(state, port_state_of(try_tcp_connect(*one)));
  ::freeaddrinfo(found);
  return state;
}

error node_is_running(const std::string& node, const std::string& evidence) {
  return {errc::running,
          "node '" + node + "' is running (" + evidence + "): stop the cluster first"};
}

}  // namespace

result<std::vector<std::string>> require_stopped_nodes(const cluster_config& config,
                                                       const std::string& config_path) {
  if (const auto folder = runtime_folder()) {
    const auto running = pid_file{*folder, config.cluster.name, config_path}.read();
    if (const auto first = running.begin(); first != running.end())
      return node_is_running(first->first, "process " + std::to_string(first->second.number));
  }
  std::vector<std::string> unknown;
  for (const node_config& node : config.nodes) {
    const auto peer = detail::endpoint_of(node.address);
    const port_state state = peer ? probe_port(*peer) : port_state::unknown;
    if (state == port_state::open)
      return node_is_running(node.name, node.address + " accepts connections");
    if (state == port_state::unknown) unknown.push_back(node.name);
    auto api = detail::endpoint_of(node.http);
    if (!api || !peer || (api->loopback() && !peer->loopback())) continue;
    if (api->wildcard()) api->host = peer->host.empty() ? "127.0.0.1" : peer->host;
    if (probe_port(*api) == port_state::open)
      return node_is_running(node.name, node.http + " accepts connections");
  }
  return unknown;
}

}  // namespace coppice::command
