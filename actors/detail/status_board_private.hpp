// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

/// A line of `coppice status`.
struct status_finding {
  std::string problem;  ///< its kind in `coppice_problem`; empty: it is only a warning
  std::string subject;  ///< an actor's path
  std::string text;
};

/// A part of the application's tree that judges its own health, such as a listener.
class status_source {
 public:
  virtual ~status_source() = default;
  /// Any thread, but no worker, so it may read files.
  virtual std::vector<status_finding> findings(tick now) = 0;
};

/// The sources that a node asks for its status and its metrics. Thread-safe.
class status_board {
 public:
  /// The source is asked for as long as it exists.
  void add(std::weak_ptr<status_source> source);
  std::vector<status_finding> findings(tick now);

 private:
  std::mutex mutex_;
  std::vector<std::weak_ptr<status_source>> sources_;
};

}  // namespace coppice::detail
