// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/staged_file_private.hpp>

#include <filesystem>
#include <string>

namespace coppice {

/// The absolute path with the symbolic links among its directories resolved. A process that uses a
/// path more than once pins it first, because a deployment may move a link such as `current`. The
/// last component stays, so that the names of the files beside it do too.
inline std::string pinned_path(const std::string& path) {
  return resolve_links(directory_of(path)) / std::filesystem::path{path}.filename();
}

}  // namespace coppice
