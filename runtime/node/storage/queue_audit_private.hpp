// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/storage/queue_survey_private.hpp>

#include <mutex>

namespace coppice::detail {

/// Looks in the background for stored names that no running node serves, and logs them.
/// Thread-safe.
class queue_audit {
 public:
  explicit queue_audit(coppice::node::implementation& of) noexcept : of_(of) {}

  /// Does nothing after the first call.
  void start();
  queue_findings findings() const;
  /// Has no groups on a node without peers.
  served_ids served() const;

 private:
  class scanner;

  coppice::node::implementation& of_;
  std::once_flag started_;
  mutable std::mutex mutex_;
  queue_findings stored_;  ///< at the last scan
};

}  // namespace coppice::detail
