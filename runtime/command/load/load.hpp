// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/load/load_request.hpp>
#include <coppice/runtime/command/load/load_schedule.hpp>

#include <cstddef>
#include <optional>
#include <string>

/// `coppice load`: sends HTTP requests at a constant rate and reports their latencies.
namespace coppice::command::load {

/// A validated command line. All URLs have passed `allowed_hosts::check`.
struct load_options {
  request_template requests{};
  schedule::options timing{};
  std::size_t connections = 1;
  std::optional<std::string> accepted_file{};
  bool json = false;
  bool retry = false;
};

/// Runs the load and returns the exit code:
/// - 0: the whole schedule ran, at least one request got a response, and all output was written;
/// - 1: no request got a response, or a write failed;
/// - 2: nothing was sent, because the file cannot be created or too few descriptors are available;
/// - otherwise 128 plus the number of the signal that ended the run early.
int generate(const load_options& options, const terminal& to);

}  // namespace coppice::command::load
