// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <map>
#include <thread>

namespace coppice::detail {

/// Process 1 inherits all orphans, which remain as zombies until it collects them. It must not take
/// the exit status of a child for which the program or the runtime is going to wait.
///
/// A child of this process either shares its session or leads one. Any other zombie is therefore an
/// orphan, and is collected at once. The remaining ones are left to the program for `grace`.
class orphan_reaper {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::seconds grace{60};

  /// The thread that collects the orphans. There is none unless this is process 1.
  static std::jthread start();
  void collect(time_point now);

 private:
  std::map<int, time_point> zombies_;  ///< when each was first seen
};

}  // namespace coppice::detail
