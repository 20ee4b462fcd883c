// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

namespace coppice::detail {

/// Fields that a newer build has appended to a state. This build writes them back unchanged, so
/// that a deployment can be rolled back and forward again without losing them. Pure.
class unknown_fields {
 public:
  /// Takes them out of an encoded state whose schema has no `schema_conflict` with `own`. Fails if
  /// it has no names, or if some are inside a container, whose elements may change places.
  static result<unknown_fields> extract(stored_schema stored, std::span<const std::byte> state,
                                        const schema& own);

  /// Writes `known`, a state that this build has encoded, with the unknown fields in their places.
  void merge(std::span<const std::byte> known, writer& to) const;
  /// The schema of what `merge` writes.
  stored_schema merged() const noexcept { return {shape_, names_}; }

 private:
  /// The unknown fields within one value.
  struct part {
    bool affected = false;  ///< it is a struct with unknown fields, at some depth
    std::vector<part> known{};  ///< one for each field that this build has
    std::size_t appended = 0;
    std::vector<std::byte> bytes{};  ///< of the appended fields
  };
  class extractor;
  static void merge(const part& unknown, reader& known, writer& to);

  part root_;
  std::string shape_, names_;
};

}  // namespace coppice::detail
