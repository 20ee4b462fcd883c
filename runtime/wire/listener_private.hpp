// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/wire/address_private.hpp>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>

#include <functional>
#include <list>
#include <string>
#include <vector>

namespace coppice::wire {

/// Accepts connections at one address, or at all addresses of a name, on the thread that runs `io`.
class listener {
 public:
  struct events {
    /// Owns the socket from then on. `address` is of the other end.
    std::function<void(int socket, std::string address)> accepted;
    std::function<void(std::string what)> report;
    /// False: connections wait in the kernel's backlog until the next call of `run`. May be null.
    std::function<bool()> may_accept{};
  };

  listener(boost::asio::io_context& io, events to);
  listener(const listener&) = delete;
  listener& operator=(const listener&) = delete;
  ~listener() { close(); }

  /// May wait for a look-up of the host. A file left by a Unix socket that nobody listens at any
  /// more is replaced; the new one is its owner's alone.
  result<void> open(const std::string& address);
  /// The same for the addresses `found` of that name.
  result<void> open(const std::string& address, const std::vector<socket_address>& found);
  /// Begins to accept.
  void run();
  /// Refuses further clients, and accepts those that have connected. `close` would reset them, and
  /// they could not tell whether their request has been executed.
  void refuse_new();
  void close() noexcept;

  /// The first one, with the port that was found.
  const std::string& address() const noexcept { return address_; }

 private:
  struct endpoint {
    boost::asio::posix::stream_descriptor socket;
    bool is_waiting = false;
  };

  /// These two return `errno`, or 0.
  int bind_to(const socket_address& where);
  int accept_one(endpoint& at);
  void wait(endpoint& at);
  void accept_some(endpoint& at);
  void back_off(int code);

  boost::asio::io_context& io_;
  events to_;
  std::list<endpoint> all_;
  boost::asio::steady_timer rest_;
  std::string address_, path_;
  unsigned long inode_ = 0;
  bool reported_ = false;
};

}  // namespace coppice::wire
