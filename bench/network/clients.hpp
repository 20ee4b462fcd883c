// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "requests.hpp"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <random>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace coppice::bench::network {

/// Connections to one server, each with at most one request in flight. Failures throw.
class clients {
 public:
  using clock = std::chrono::steady_clock;

  /// The clients choose among `requests` at random.
  clients(std::uint16_t port, std::vector<std::string> requests, SSL_CTX* tls = nullptr)
      : port_(port), requests_(std::move(requests)), tls_(tls) {}

  /// Each new connection has one request answered.
  void connect(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      client& added = all_.emplace_back(port_, tls_);
      round_trip(added.link, next_request());
      epoll_event wanted{EPOLLIN, {.ptr = &added}};
      ::epoll_ctl(poller_.get(), EPOLL_CTL_ADD, added.link.fd(), &wanted);
    }
  }

  /// Runs a closed loop on all connections, and awaits the last responses. Returns their number.
  std::size_t run_closed_loop(clock::duration time) {
    const auto end = clock::now() + time;
    for (client& each : all_) send_next(each);
    std::size_t answered = 0;
    for (std::size_t in_flight = all_.size(); in_flight > 0;) {
      const auto ready = await_readable(std::chrono::seconds{30});
      if (ready.empty()) throw std::runtime_error("a server has stopped answering");
      const bool is_over = clock::now() >= end;
      for (const epoll_event& event : ready) {
        client& each = *static_cast<client*>(event.data.ptr);
        each.link.receive(each.received);
        if (!is_answered(each.request, each.received)) continue;
        ++answered;
        if (is_over) --in_flight;
        else send_next(each);
      }
    }
    return answered;
  }

  /// Sends one request in each `interval`, on the connections in rotation. Returns their number.
  std::size_t run_paced(clock::duration time, clock::duration interval) {
    std::size_t answered = 0;
    for (auto next = clock::now(), end = next + time; next < end; ++answered) {
      round_trip(all_[answered % all_.size()].link, next_request());
      next = std::max(next + interval, clock::now());
      std::this_thread::sleep_until(next);
    }
    return answered;
  }

  /// Only reads keep-alives and answers WebSocket pings. Throws if a connection is closed.
  void stay_idle(clock::duration time) {
    for (const auto end = clock::now() + time; clock::now() < end;)
      for (const epoll_event& event : await_readable(std::chrono::milliseconds{100})) {
        connection& link = static_cast<client*>(event.data.ptr)->link;
        std::string received;
        link.receive(received);
        if (received.size() < 2 || received[0] != '\x89') continue;
        // A pong repeats the ping's payload, here with a mask of zeros.
        link.send(std::string{'\x8a', static_cast<char>(received[1] | '\x80'), 0, 0, 0, 0} +
                  received.substr(2));
      }
  }

 private:
  struct client {
    client(std::uint16_t port, SSL_CTX* tls) : link(port, tls) {}
    connection link;
    std::string_view request;
    std::string received;
  };

  std::string_view next_request() { return requests_[random_() % requests_.size()]; }

  void send_next(client& from) {
    from.received.clear();
    from.request = next_request();
    from.link.send(from.request);
  }

  std::span<const epoll_event> await_readable(std::chrono::milliseconds timeout) {
    const int ready = ::epoll_wait(poller_.get(), events_.data(), static_cast<int>(events_.size()),
                                   static_cast<int>(timeout.count()));
    return {events_.data(), static_cast<std::size_t>(std::max(ready, 0))};
  }

  std::uint16_t port_;
  std::vector<std::string> requests_;
  SSL_CTX* tls_;
  descriptor poller_{::epoll_create1(EPOLL_CLOEXEC)};
  std::array<epoll_event, 256> events_{};
  std::deque<client> all_;
  std::minstd_rand random_;
};

}  // namespace coppice::bench::network
