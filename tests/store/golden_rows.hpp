// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <fstream>
#include <string>

#include "folders.hpp"

/// The value that tests/store/golden/store-rows.txt has for the key.
inline std::string golden_store_row(const std::string& key) {
  std::ifstream file{source_path("tests/store/golden/store-rows.txt")};
  for (std::string line; std::getline(file, line);)
    if (line.starts_with(key + ' ')) return line.substr(key.size() + 1);
  return {};
}
