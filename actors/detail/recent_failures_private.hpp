// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <string>
#include <vector>

namespace coppice::detail {

struct failure_sample {
  std::string group;  ///< the path of the actor's group, or its own path if it has none
  std::string path;
  std::string cause;
  tick at = 0;
};

/// The latest failure of one type in each group, and when it is due for the log. Pure.
class recent_failures {
 public:
  static constexpr std::size_t max_groups = 32;
  static constexpr tick other_cause_ms = 1'000, same_cause_ms = 60'000;

  /// True: the failure should be logged. A group gets one record per `other_cause_ms`, and repeats
  /// its last record only after `same_cause_ms`.
  bool add(failure_sample failure);
  std::vector<failure_sample> newest_first() const;

 private:
  struct entry {
    failure_sample latest, logged;
  };

  std::vector<entry> entries_;  ///< the newest last
};

}  // namespace coppice::detail
