// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>

namespace coppice::store {

/// The sizes that govern the log of a store file. Tests lower them.
struct log_limits {
  /// A larger value fills pages of its own, so the log would only write it twice.
  std::size_t max_value_bytes = std::size_t{4} << 10;
  /// From this size on, each commit folds a part of the log.
  std::size_t fold_bytes = std::size_t{7} << 20;
  /// From this size on, which only a huge commit reaches, values bypass the log.
  std::size_t max_bytes = std::size_t{16} << 20;
};

}  // namespace coppice::store
