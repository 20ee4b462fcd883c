// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <set>
#include <string>

namespace coppice::store {

/// What a server knows about the users of one cluster's store. Each entry is a line for an
/// operator, and usually names a connection.
struct usage {
  std::set<std::string> certain{};  ///< evidence that the store is in use
  std::set<std::string> possible{};  ///< reasons why a running node cannot be ruled out
};

}  // namespace coppice::store
