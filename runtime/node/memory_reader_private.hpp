// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/memory_rules_private.hpp>

#include <cstdint>
#include <filesystem>
#include <vector>

namespace coppice::detail {

/// Reads this process's memory limits and usage from the kernel's files, for cgroup v1 and v2.
/// Cache that the kernel can reclaim does not count as usage. Not thread-safe.
class memory_reader {
 public:
  /// `configured`: see `limits_config::memory_bytes`. `root` contains `proc` and `sys`. The cgroups
  /// that have a limit now are the ones that will be read.
  explicit memory_reader(std::int64_t configured, const std::filesystem::path& root = "/");

  bool has_limit() const noexcept { return configured_ > 0 || !cgroups_.empty(); }
  /// Updates the list of descendant processes, for which it reads all of `/proc`.
  void find_descendants();
  /// Leaves out a cgroup whose limit cannot be read any more.
  memory_reading read() const;

 private:
  std::int64_t configured_;
  std::filesystem::path proc_;
  std::vector<std::filesystem::path> cgroups_;
  std::vector<int> descendants_;
};

}  // namespace coppice::detail
