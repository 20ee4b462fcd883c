// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_nodes.hpp"

#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

/// Nodes in other processes that run functions for a row. The row's own process needs no thread, so
/// it can kill any node and start it again.
///
///     const controlled_node<shop> beta{cluster, "beta"};
///     const auto orders = beta.run([](shop& s, node&) { return s.orders(); });
namespace coppice::bench {

/// The deadline of each step that such a node takes.
inline constexpr std::chrono::seconds step_deadline{60};

/// Polls `is_done` every millisecond. Throws `failure` after `step_deadline`.
inline void poll_until(const std::function<bool()>& is_done, const std::string& failure) {
  for (const stopwatch waited; !is_done(); std::this_thread::sleep_for(1ms))
    check(waited.seconds() < step_deadline.count(), failure);
}

/// One end of a socket pair that carries trivially copyable values.
class value_socket {
 public:
  explicit value_socket(int descriptor) : descriptor_(descriptor) {}
  value_socket(const value_socket&) = delete;
  value_socket& operator=(const value_socket&) = delete;
  ~value_socket() { close(); }

  void close() {
    if (descriptor_ >= 0) ::close(std::exchange(descriptor_, -1));
  }
  void limit_reads(std::chrono::seconds to) const {
    const timeval limit{to.count(), 0};
    check(::setsockopt(descriptor_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) == 0,
          "cannot set a socket's timeout");
  }
  template <class T>
  void write(const T& value) const {
    const auto bytes = std::bit_cast<std::array<std::byte, sizeof(T)>>(value);
    check(::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes),
          "a node's process has ended");
  }
  template <class T>
  T read() const {
    std::array<std::byte, sizeof(T)> bytes{};
    ssize_t got = 0;
    do got = ::recv(descriptor_, bytes.data(), bytes.size(), 0);
    while (got < 0 && errno == EINTR);
    check(got == std::ssize(bytes), "a node's process has ended, or has not replied in time");
    return std::bit_cast<T>(bytes);
  }

 private:
  int descriptor_;
};

/// A node in a forked process, which has a `Host` made from `arguments`. `Host::build` is its
/// builder. The destructor kills the process.
///
/// A *step* is a lambda that takes the `Host` and the `node`. It runs on the main thread of that
/// process, so it must capture by value. If it throws, the process prints the error and ends.
template <class Host>
class controlled_node {
 public:
  template <class... Arguments>
  controlled_node(const cluster_on_loopback& in, const std::string& name,
                  const Arguments&... arguments)
      : process_([&] {
          Host host{arguments...};
          node here{in.options(name), [&](children& top) { host.build(top); }};
          here.start().value();
          for (;;) sockets_.far.template read<runner>().run(sockets_.far, host, here);
        }) {
    sockets_.far.close();
    sockets_.near.limit_reads(step_deadline + 5s);
  }

  /// Starts a step, and returns a function that waits for its result. Call that exactly once.
  template <class Step>
  [[nodiscard]] auto begin(const Step& step) const {
    using outcome = std::invoke_result_t<Step, Host&, node&>;
    sockets_.near.write(runner{[](const value_socket& row, Host& host, node& here) {
      if constexpr (std::is_void_v<outcome>) {
        row.read<Step>()(host, here);
        row.write(true);
      } else {
        row.write(row.read<Step>()(host, here));
      }
    }});
    sockets_.near.write(step);
    return [&from = sockets_.near] {
      return from.template read<std::conditional_t<std::is_void_v<outcome>, bool, outcome>>();
    };
  }
  template <class Step>
  auto run(const Step& step) const {
    return begin(step)();
  }

  void signal(int number) const { process_.signal(number); }

 private:
  /// A forked process has its functions at the same addresses.
  struct runner {
    void (*run)(const value_socket& row, Host&, node&);
  };
  struct socket_pair {
    socket_pair() : socket_pair(open()) {}
    explicit socket_pair(std::array<int, 2> ends) : near(ends[0]), far(ends[1]) {}
    static std::array<int, 2> open() {
      std::array<int, 2> ends{};
      check(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) == 0,
            "cannot create a socket pair");
      return ends;
    }

    value_socket near, far;
  };

  socket_pair sockets_;
  forked process_;
};

}  // namespace coppice::bench
