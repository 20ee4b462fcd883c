// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace coppice::detail {

struct listed_process {
  int id = 0;  ///< 0: it has ended
  int parent = 0;
  std::string name{};
  char state = 0;  ///< as in `ps`
};

/// Reads a directory such as `/proc/self`.
listed_process read_process(const std::filesystem::path& directory);
/// All processes in a directory such as `/proc`. Empty if it cannot be read.
std::vector<listed_process> list_processes(const std::filesystem::path& proc);

}  // namespace coppice::detail
