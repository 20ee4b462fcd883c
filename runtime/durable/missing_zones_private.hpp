// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>

#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The time zones for which calendar reminders wait on this node. Thread-safe.
class missing_zones {
 public:
  static missing_zones& of(core& home);

  /// A reminder has been postponed. True if the zone was not listed.
  bool note(std::string_view zone, tick now);
  /// Without those that have been installed since, or whose reminders are no longer retried here.
  std::vector<std::string> list(tick now);

 private:
  void forget_old(tick now);

  std::mutex mutex_;
  std::map<std::string, tick, std::less<>> last_noted_;
};

}  // namespace coppice::detail
