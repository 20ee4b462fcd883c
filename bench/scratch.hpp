// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <stdlib.h>

#include <filesystem>
#include <stdexcept>
#include <string>

namespace coppice::bench {

/// A temporary folder for a store. It is in the working directory, because /tmp may not be a disk.
struct scratch {
  std::filesystem::path path;

  scratch() {
    std::string name = "store-XXXXXX";
    if (!::mkdtemp(name.data()))
      throw std::runtime_error{"cannot create a folder in the working directory"};
    path = std::filesystem::absolute(name);
  }
  ~scratch() { std::filesystem::remove_all(path); }
  scratch(const scratch&) = delete;
  scratch& operator=(const scratch&) = delete;

  std::string file() const { return path / "a.db"; }
};

}  // namespace coppice::bench
