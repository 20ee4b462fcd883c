// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/libcurl_private.hpp>
#include <coppice/runtime/command/load/load_request.hpp>
#include <coppice/runtime/command/load/load_statistics.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace coppice::command::load {

struct completion {
  std::uint64_t number = 0;
  outcome how = outcome::abandoned;
  std::string reason{};  ///< libcurl's description of a failure
};

/// Sends the requests of `coppice load` with libcurl, over a bounded pool of HTTP/1.1 connections.
/// It discards response bodies, follows no redirect, uses no proxy and never repeats a request.
/// For use by one thread. A failure of libcurl itself throws `std::runtime_error`.
class client {
 public:
  client(std::size_t connections, std::chrono::milliseconds timeout);
  ~client();
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  std::size_t in_flight() const noexcept { return slots_.size() - free_.size(); }
  bool connection_free() const noexcept { return in_flight() < connections_; }

  /// Requires `connection_free()`.
  void start(const numbered_request& request);
  /// Advances all transfers without blocking, and returns those that have ended.
  std::vector<completion> advance();
  /// Ends all transfers.
  std::vector<completion> abandon();
  /// Blocks until a transfer can advance or one of two other descriptors is readable.
  void wait(int first, int second);

 private:
  struct slot;
  slot& take_slot();
  void release(slot& used);

  std::size_t connections_;
  std::chrono::milliseconds timeout_;
  libcurl::multi multi_;
  std::vector<std::unique_ptr<slot>> slots_;
  std::vector<slot*> free_;
};

}  // namespace coppice::command::load
