// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <stdexcept>
#include <string_view>

namespace coppice::bench {

/// The reference of the network rows: one thread with one `recv` and one `send` for each event, and
/// no parser, limits or deadlines. It answers each read with `response`, or echoes the bytes if
/// `response` is empty.
[[noreturn]] inline void serve_with_epoll(const char* host, std::uint16_t port,
                                          std::string_view response) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0), poller = ::epoll_create1(0), on = 1;
  const sockaddr_in address{AF_INET, htons(port), {::inet_addr(host)}, {}};
  ::setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // connections inherit it
  if (::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener, SOMAXCONN) != 0)
    throw std::runtime_error("the epoll server cannot listen");
  const auto watch = [poller](int socket) {
    epoll_event wanted{EPOLLIN, {.fd = socket}};
    ::epoll_ctl(poller, EPOLL_CTL_ADD, socket, &wanted);
  };
  watch(listener);
  std::array<epoll_event, 256> events{};
  std::array<char, 16'384> bytes{};
  for (;;) {
    const int ready = ::epoll_wait(poller, events.data(), events.size(), -1);
    if (ready < 0) continue;
    for (const epoll_event& event : std::span{events}.first(static_cast<std::size_t>(ready))) {
      const int socket = event.data.fd;
      if (socket == listener) {
        watch(::accept(listener, nullptr, nullptr));
      } else if (const ssize_t count = ::recv(socket, bytes.data(), bytes.size(), 0); count > 0) {
        const std::string_view received{bytes.data(), static_cast<std::size_t>(count)};
        const std::string_view reply = response.empty() ? received : response;
        ::send(socket, reply.data(), reply.size(), MSG_NOSIGNAL);
      } else {
        ::close(socket);
      }
    }
  }
}

}  // namespace coppice::bench
