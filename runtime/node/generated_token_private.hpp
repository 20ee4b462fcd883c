// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/config/config.hpp>

#include <filesystem>
#include <string>

/// The token of the admin API on nodes that have neither `http_token` nor `http_tls`. The nodes of
/// a cluster that keep their files in one directory share it.
namespace coppice::detail {

inline bool generates_token(const node_config& node) noexcept {
  return !node.http.empty() && node.http_token.from == secret::source::none && !node.http_tls;
}

/// Beside the nodes' mode overrides.
std::filesystem::path token_file_path(const std::string& store_file, const std::string& cluster);

/// Creates the file if it is missing. Fails if another user could know the token.
result<std::string> own_token(const std::filesystem::path& file);

/// For a client, to which a node has named `file`. Fails for anything but such a file of `cluster`.
result<std::string> read_generated_token(const std::filesystem::path& file,
                                         const std::string& cluster);

}  // namespace coppice::detail
