// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/load/load_statistics.hpp>

#include <chrono>
#include <cstdint>
#include <string>

/// Formats the output of `coppice load` as complete lines. Pure.
namespace coppice::command::load {

/// The state of a run at the end of a reporting interval.
struct progress {
  std::uint64_t second = 0;
  std::uint64_t in_flight = 0;
  std::uint64_t waiting = 0;  ///< due, but without a free connection
};

/// One line about the requests that ended during the interval.
std::string format_second(const progress& at, const statistics& ended, bool json);

/// A table of percentiles by outcome, or one JSON object.
std::string format_summary(const statistics& ended, std::chrono::microseconds elapsed, bool json);
/// How many times requests were sent again.
std::string format_retries(std::uint64_t count, bool json);

}  // namespace coppice::command::load
