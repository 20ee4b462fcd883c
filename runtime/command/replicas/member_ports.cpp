// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/member_ports_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <array>
#include <memory>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

namespace coppice::command {

namespace {

/// Null if the host is unknown.
std::shared_ptr<const addrinfo> resolve_member(const std::string& address) {
  const auto at = detail::endpoint_of(address);
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  if (!at || ::getaddrinfo(at->host.c_str(), std::to_string(at->port).c_str(), &hints, &found) != 0)
    return nullptr;
  return {found, &::freeaddrinfo};
}

}  // namespace

result<bound_port> bind_port(const std::string& address) {
  const auto at = resolve_member(address);
  if (!at) return error{errc::later, address + ": the host is not found"};
  unique_fd socket{::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  const int on = 1;
  std::array<char, NI_MAXHOST> host{};
  if (::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(socket.get(), at->ai_addr, at->ai_addrlen) != 0 || ::listen(socket.get(), 16) != 0 ||
      ::getnameinfo(at->ai_addr, at->ai_addrlen, host.data(), host.size(), nullptr, 0,
                    NI_NUMERICHOST) != 0)
    return error{errc::later, file_error(address, "listen").why()->what +
                                  "; see `port` and `members` in [store]"};
  const std::string number = host.data();
  return bound_port{std::move(socket), (at->ai_family == AF_INET6 ? '[' + number + ']' : number) +
                                           address.substr(address.rfind(':'))};
}

std::jthread greet_clients(unique_fd listening, std::string greeting) {
  return std::jthread{[socket = std::move(listening),
                       text = std::move(greeting)](const std::stop_token& stop) {
    for (pollfd waiting{socket.get(), POLLIN, 0}; !stop.stop_requested(); ::poll(&waiting, 1, 50))
      if (const unique_fd client{::accept4(socket.get(), nullptr, nullptr, SOCK_CLOEXEC)})
        ::send(client.get(), text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  }};
}

bool is_greeted_at(const std::string& address, const std::string& greeting) {
  const auto all = resolve_member(address);
  for (const addrinfo* at = all.get(); at; at = at->ai_next) {
    const unique_fd socket{::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const timeval timeout{0, 500'000};
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
      ::setsockopt(socket.get(), SOL_SOCKET, option, &timeout, sizeof timeout);
    if (::connect(socket.get(), at->ai_addr, at->ai_addrlen) != 0) continue;
    std::string got(greeting.size(), '\0');
    return ::recv(socket.get(), got.data(), got.size(), MSG_WAITALL) > 0 && got == greeting;
  }
  return false;
}

}  // namespace coppice::command
