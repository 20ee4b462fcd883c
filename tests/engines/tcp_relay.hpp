// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <thread>
#include <vector>

#include "ports.hpp"

namespace servers {

/// Passes bytes between its clients and a port of 127.0.0.1. Like a NAT gateway, it can forget its
/// connections without closing them. Its destructor closes them.
class tcp_relay {
 public:
  /// With port 0, the relay accepts connections and never answers.
  explicit tcp_relay(int server_port) : server_port_(server_port) {
    const sockaddr_in at = loopback(port);
    const int on = 1;
    ::setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    REQUIRE(::bind(listener_, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0);
    REQUIRE(::listen(listener_, 128) == 0);
    thread_ = std::thread{[this] { run(); }};
  }
  ~tcp_relay() {
    ending_ = true;
    thread_.join();
    for (const int end : ends_) ::close(end);
    ::close(listener_);
  }
  tcp_relay(const tcp_relay&) = delete;
  tcp_relay& operator=(const tcp_relay&) = delete;

  /// Discards all further bytes of the connections so far. New connections work.
  void forget_connections() { forgotten_ = accepted_.load(); }
  /// At the next request that contains `hang_marker`, the relay behaves like a paused client: it
  /// passes on all but the last `withheld` bytes, and then neither reads nor closes anything.
  void hang_at_marker(int withheld) { withheld_ = withheld; }
  static constexpr const char* hang_marker = "the relay hangs here";
  std::size_t accepted() const { return accepted_; }
  /// The connections that neither side has closed.
  std::size_t open() const { return accepted_ - closed_; }

  const int port = test_ports::free_port();

 private:
  static sockaddr_in loopback(int number) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    at.sin_port = htons(static_cast<std::uint16_t>(number));
    return at;
  }

  void run() {
    while (!ending_) {
      std::vector<pollfd> all{{listener_, POLLIN, 0}};
      if (!hangs_)
        for (const int end : ends_) all.push_back({end, POLLIN, 0});
      ::poll(all.data(), all.size(), 10);
      for (std::size_t i = 1; i < all.size(); ++i)
        if (all[i].revents != 0 && !hangs_ && ends_[i - 1] >= 0) forward(i - 1);
      if (all[0].revents != 0) accept();
    }
  }

  void accept() {
    const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    const int server = server_port_ == 0 ? -1 : ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const sockaddr_in to = loopback(server_port_);
    if (server >= 0)
      CHECK(::connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
    for (const int end : {client, server}) {
      const int on = 1;
      ::setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      ends_.push_back(end);
    }
    ++accepted_;
  }

  void forward(std::size_t from) {
    std::array<char, 16'384> bytes{};
    ssize_t size = ::recv(ends_[from], bytes.data(), bytes.size(), 0);
    if (size > 0) {
      hangs_ = withheld_ >= 0 &&
               std::string_view{bytes.data(), bytes.data() + size}.contains(hang_marker);
      if (hangs_) size -= withheld_;
      if (from / 2 >= forgotten_)
        ::send(ends_[from ^ 1], bytes.data(), static_cast<std::size_t>(size), MSG_NOSIGNAL);
      return;
    }
    for (const std::size_t end : {from, from ^ 1}) {
      ::close(ends_[end]);
      ends_[end] = -1;
    }
    ++closed_;
  }

  const int server_port_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::vector<int> ends_;  ///< two for each connection: to the client, and to the server
  std::atomic<std::size_t> accepted_{0}, closed_{0}, forgotten_{0};
  std::atomic<int> withheld_{-1};
  bool hangs_ = false;
  std::atomic<bool> ending_{false};
  std::thread thread_;
};

}  // namespace servers
