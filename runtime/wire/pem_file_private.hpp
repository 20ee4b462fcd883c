// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstddef>
#include <filesystem>
#include <string>
#include <string_view>

namespace coppice::wire {

/// The blocks of one kind from a PEM file.
struct pem_blocks {
  std::string text;  ///< without indentation, and without what is between them
  std::size_t count = 0;
};

/// OpenSSL silently skips a block whose first line is indented or damaged. This reads the former,
/// and fails for the latter. `kind`: the end of the blocks' labels, such as "CERTIFICATE".
result<pem_blocks> pem_blocks_in(const std::string& text, std::string_view kind,
                                 const std::filesystem::path& file);

}  // namespace coppice::wire
