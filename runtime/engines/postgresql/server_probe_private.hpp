// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/dial_private.hpp>
#include <coppice/runtime/engines/postgresql/primary_choice_private.hpp>

#include <poll.h>

#include <chrono>
#include <string>
#include <utility>

namespace coppice::store::pg {

/// Connects to one server and asks for its state, without blocking.
class server_probe {
 public:
  using clock = std::chrono::steady_clock;

  /// `to` must outlive the probe.
  server_probe(const server_options& to, server_address address)
      : options_(to), address_(std::move(address)) {}

  /// Begins an attempt. The outcome of the previous one remains until this one ends.
  void start();
  bool is_running() const noexcept { return attempt_ != nullptr; }
  /// What the attempt waits for. The descriptor is negative if none runs.
  pollfd awaited() const noexcept { return {PQsocket(attempt_.get()), events_, 0}; }
  /// Continues the attempt if its socket `is_ready`, and ends it after its deadline.
  void advance(bool is_ready);

  const server_state& state() const noexcept { return state_; }
  clock::time_point ended() const noexcept { return ended_; }
  /// Why the server is unusable.
  const std::string& problem() const noexcept { return problem_; }
  /// The idle connection to a writable server.
  libpq_connection take_connection() noexcept { return std::move(connected_); }

 private:
  void continue_login();
  void read_answer();
  void fail(std::string why);
  std::string server_name() const;

  const server_options& options_;
  const server_address address_;
  libpq_connection attempt_, connected_;
  short events_ = 0;
  bool has_asked_ = false;
  clock::time_point deadline_{}, ended_{};
  server_state answer_, state_;
  std::string problem_;
};

}  // namespace coppice::store::pg
