// SPDX-License-Identifier: BSD-3-Clause
#include "folders.hpp"

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace {

struct folders {
  std::string source;
  std::string build;
};

/// tests/CMakeLists.txt writes the file `source_folder` into the top of the build folder.
folders find_folders() {
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe");
  for (auto build = program.parent_path(); build.has_relative_path(); build = build.parent_path()) {
    std::ifstream file{build / "source_folder"};
    if (std::string source; std::getline(file, source)) return {source, build.string()};
  }
  std::fprintf(
      stderr,
      "error: no folder above %s has the file source_folder; run the program in its build folder\n",
      program.c_str());
  std::abort();
}

}  // namespace

std::string source_path(const std::string& relative) {
  return find_folders().source + '/' + relative;
}

std::string build_path(const std::string& relative) {
  return find_folders().build + '/' + relative;
}
