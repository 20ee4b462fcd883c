// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/address_private.hpp>
#include <coppice/runtime/wire/lookup_queue_private.hpp>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace coppice::wire {

/// The defaults suit a cluster's peers, which are few and are dialled again after a failure.
struct dial_options {
  /// Blocks. Each call has its own thread, which may outlive the dialler.
  std::function<result<std::vector<socket_address>>(const place&)> resolve =
      [](const place& where) { return look_up(where, false); };
  lookup_queue::limits lookups{16, 16, 16};
  /// Whether a dial beyond those limits waits within its deadline, instead of failing.
  bool queues_lookups = false;
  /// How many addresses of a host are tried.
  std::size_t max_addresses = 4;
  /// Gets each new socket before it connects. An error fails the dial. May be null.
  std::function<result<void>(int socket)> admit{};
};

/// Connects to any number of addresses at once, each within its deadline, on the thread that
/// runs `io`. A host whose name is not found in time holds up no other.
class dialler {
 public:
  using clock = std::chrono::steady_clock;
  struct events {
    /// Owns the socket from then on.
    std::function<void(int socket, std::string peer, std::string address)> connected;
    /// `refused`: nobody listens there, at none of the addresses of the host.
    std::function<void(const std::string& peer, bool refused, const std::string& why)> failed;
  };

  dialler(boost::asio::io_context& io, events to, dial_options options = {});
  dialler(const dialler&) = delete;
  dialler& operator=(const dialler&) = delete;
  ~dialler();

  void dial(std::string peer, std::string address, std::chrono::milliseconds deadline);
  /// To be called often while not idle.
  void time(clock::time_point now);
  bool idle() const noexcept { return dials_.empty(); }
  /// Fails what is under way.
  void stop(const std::string& why);

 private:
  struct look_ups;
  struct attempt;
  using attempt_ptr = std::shared_ptr<attempt>;
  using attempts_by_host = std::multimap<std::string, attempt_ptr>;

  void start_lookups();
  void leave_lookup(attempt& a);
  void found(const std::string& host, const result<std::vector<socket_address>>& addresses);
  void connect_next(const attempt_ptr& a);
  bool begin_connect(const attempt_ptr& a);
  void connectable(const attempt_ptr& a);
  void missed(attempt& a, int code);
  void connected(const attempt_ptr& a);
  void failed(const attempt_ptr& a, bool refused, const std::string& why);
  std::string timeout_reason(const attempt& a) const;

  boost::asio::io_context& io_;
  events to_;
  const dial_options options_;
  std::list<attempt_ptr> dials_;
  attempts_by_host unresolved_;
  lookup_queue queue_;
  std::shared_ptr<look_ups> look_ups_;
};

}  // namespace coppice::wire
