// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/node/node.hpp>

#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// Queue names that lead nowhere, usually after a rename.
struct queue_findings {
  std::set<std::string> unserved;  ///< have messages in the store, and no running node serves them
  std::set<std::string> unmatched;  ///< `[[queue]]` entries that name no queue

  std::vector<std::string> sentences() const;
};

/// Looks for such names in the background, and logs them. Thread-safe.
class queue_audit {
 public:
  explicit queue_audit(coppice::node::implementation& of) noexcept : of_(of) {}

  /// Does nothing after the first call.
  void start();
  queue_findings findings() const;

 private:
  class scanner;
  std::set<std::string> served() const;

  coppice::node::implementation& of_;
  std::once_flag started_;
  mutable std::mutex mutex_;
  std::set<std::string> stored_;  ///< unserved at the last scan
};

}  // namespace coppice::detail
