// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <span>
#include <string_view>

namespace coppice::dashboard {

struct static_file {
  std::string_view name;
  std::string_view etag;  ///< with its quotes
  std::string_view content;
};

/// The files in `web/`. Defined by the source file that cmake/embed_files.cmake generates.
std::span<const static_file> embedded_files();

}  // namespace coppice::dashboard
