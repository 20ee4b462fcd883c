// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

namespace coppice::command {

/// Says where the pages are that errors and alerts cite. An installation can be moved, so the
/// folder is found from the command's own path.
std::string manual_location();

}  // namespace coppice::command
