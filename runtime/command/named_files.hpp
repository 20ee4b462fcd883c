// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <string>
#include <vector>

namespace coppice::command {

/// For `coppice config check`: a sentence for each key that names certificates, secrets or programs
/// which cannot be read here, and one for the first node whose readable TLS files are unusable.
/// These are not errors, because the nodes may have their files on other machines.
std::vector<std::string> named_file_warnings(const cluster_config& config);

}  // namespace coppice::command
