// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/io_waiter_private.hpp>
#include <coppice/actors/result.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

/// The I/O behind TCP and HTTP connections: sockets in real time, and memory in virtual time.
namespace coppice::tcp {

using direction = detail::io_event;

/// One end of a byte stream, which closes when it is destroyed. Calls never block, and must not
/// overlap.
class transport {
 public:
  enum class status : std::uint8_t { open, ended, failed };
  using waiter = detail::io_waiter;

  virtual ~transport() = default;

  /// Appends a bounded amount of what has arrived, possibly nothing.
  virtual status read(std::string& to) = 0;
  /// Removes from `bytes` what it can take now. Also sends what `has_unsent` reports.
  virtual status write(std::string_view& bytes) = 0;
  /// Calls `who` once, later and on any thread, unless the transport is destroyed first.
  virtual void wait(direction of, std::shared_ptr<waiter> who) = 0;
  /// Like a wait for output that does not end before the running handler has returned or stalled.
  virtual void wait_for_handler(std::shared_ptr<waiter> who) {
    wait(direction::output, std::move(who));
  }
  /// Ends the output.
  virtual void finish() = 0;
  /// The peer will see an error instead of the end of the stream.
  virtual void reset_on_close() = 0;
  /// Whether the peer's side has acknowledged all output.
  virtual bool is_delivered() = 0;
  /// May change until the transport is established.
  virtual std::string peer_address() const = 0;
  /// After `failed`.
  virtual std::string failure() const = 0;
  /// Whether keeping it would leave the process too few file descriptors.
  virtual bool uses_reserved_descriptor() { return false; }

  // For TLS and the PROXY protocol, whose handshakes `read` and `write` drive.
  virtual bool is_established() const { return true; }
  virtual bool has_unsent() const { return false; }
  /// See `io_source::set_costly`.
  virtual void set_costly(bool /*is_costly*/) {}
  virtual std::string peer_name() const { return {}; }
  /// Why the peer's certificate is no longer accepted; empty if it is.
  virtual std::string recheck() { return {}; }

  /// The transport below all such layers. Only it has the following functions.
  virtual transport& innermost() noexcept { return *this; }
  /// All bytes that the peer's side has acknowledged so far.
  virtual std::uint64_t acknowledged_bytes() const noexcept { return 0; }
  /// Acknowledges the input at once, although no output follows.
  virtual void acknowledge_input() {}
  /// The kernel takes as much output as it can, which it also sends after the process has ended.
  virtual void widen_send_buffer() {}
  virtual bool has_large_receive_buffer() const noexcept { return false; }
  /// The unread input in the kernel, if that has enlarged the receive buffer. Otherwise 0.
  virtual std::size_t bulk_input_bytes() const noexcept { return 0; }
};

/// Thread-safe. Its callbacks run on one thread, and never within the call that passes them.
class network {
 public:
  /// Listens until it is destroyed.
  class port {
   public:
    virtual ~port() = default;
    virtual std::string address() const = 0;
  };
  struct port_events {
    std::function<void(std::unique_ptr<transport>)> accepted;
    std::function<void(const std::string&)> warn;
  };
  using dial_handler = std::function<void(result<std::unique_ptr<transport>>)>;

  virtual ~network() = default;
  virtual result<std::unique_ptr<port>> listen(const std::string& address, port_events to) = 0;
  virtual void dial(const std::string& address, std::chrono::milliseconds timeout,
                    dial_handler then) = 0;
  /// None of these callbacks runs afterwards. Transports must be destroyed before the network.
  virtual void stop() {}
};

}  // namespace coppice::tcp
