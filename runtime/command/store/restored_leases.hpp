// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace coppice::command {

/// A singleton's term is a fencing token that other systems have seen, so a restore must not take
/// it back. This class merges the leases of a backup with those of the store that it replaces.
class restored_leases {
 public:
  /// The key range of leases.
  static constexpr const char *first_key = "c/", *end_key = "c0";

  /// Removes the leases from `rows` and remembers the highest term of each.
  void extract(std::vector<store::piece>& rows);
  /// All leases, without a holder and with a term of at least `minimum_term`.
  std::vector<store::piece> released(std::uint64_t minimum_term) const;

 private:
  std::map<std::string, std::uint64_t> terms_;
};

}  // namespace coppice::command
