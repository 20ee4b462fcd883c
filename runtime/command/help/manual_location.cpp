// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/manual_location.hpp>

#include <filesystem>
#include <system_error>

namespace coppice::command {

std::string manual_location() {
  std::error_code ignored;
  const auto program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  const auto folder = (program.parent_path() / COPPICE_BINDIR_TO_DOCDIR).lexically_normal();
  const bool is_installed = std::filesystem::exists(folder / "docs/README.md", ignored);
  return "The manual starts at docs/README.md in " +
         (is_installed ? folder.string() : "the source tree, or in PREFIX/share/doc/coppice") +
         ".\nErrors and alerts cite its pages relative to that folder.";
}

}  // namespace coppice::command
