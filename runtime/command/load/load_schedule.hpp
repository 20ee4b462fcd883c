// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace coppice::command::load {

/// Decides when each request of `coppice load` is sent. The schedule is an open loop: request n is
/// due (n - 1) / rate seconds after the start, however slowly the server responds. Requests that
/// wait for a connection are a range of numbers, so a backlog needs no memory.
///
/// Pure. All times are offsets from the start of the run.
class schedule {
 public:
  struct options {
    std::uint64_t rate = 1;  ///< requests per second; at least 1
    std::chrono::milliseconds duration{};
    std::chrono::milliseconds timeout{};  ///< how long a due request may wait for a connection
  };
  struct step {
    std::uint64_t number;
    bool expired;  ///< the request waited for the whole timeout and must not be sent
  };

  explicit schedule(const options& given);

  /// The number of requests: rate times duration, rounded up.
  std::uint64_t total() const noexcept { return total_; }
  std::chrono::nanoseconds due(std::uint64_t number) const noexcept;

  /// Takes the oldest request if it has expired, or if it is due and a connection is free.
  std::optional<step> next(std::chrono::nanoseconds now, bool connection_free) noexcept;
  /// The earliest time at which `next` returns a step. Empty after the last request.
  std::optional<std::chrono::nanoseconds> next_time(bool connection_free) const noexcept;
  /// The number of requests that are due and have not been taken.
  std::uint64_t waiting(std::chrono::nanoseconds now) const noexcept;
  /// Takes all remaining requests and returns their count.
  std::uint64_t cancel() noexcept;
  bool finished() const noexcept { return taken_ == total_; }

 private:
  options options_;
  std::uint64_t total_;
  std::uint64_t taken_ = 0;
};

}  // namespace coppice::command::load
