// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The bytes of a ref are valid only in their own message, so they cannot be preserved.
inline bool has_refs(std::string_view shape) noexcept { return shape.contains('r'); }

/// Fields that a newer build has appended to a state. This build writes them back unchanged, so
/// that a deployment can be rolled back and forward again without losing them. Pure.
class unknown_fields {
 public:
  /// Takes them out of an encoded state whose schema has no `schema_conflict` with `own`. Fails if
  /// it has no names, if some have refs, or if some are inside a container, whose elements may
  /// change places.
  static result<unknown_fields> extract(stored_schema stored, std::span<const std::byte> state,
                                        const schema& own);

  /// Why `extract` would fail for any state with this schema; empty if it would not.
  static std::string conflict(stored_schema stored, const schema& own);
  /// A newer version cannot follow a change, so it is kept only while the state encodes as `known`.
  void keep_while_unchanged(stored_schema stored, std::span<const std::byte> state,
                            std::vector<std::byte> known);

  /// Writes `known`, a state that this build has encoded, with the unknown fields in their places.
  void merge(std::span<const std::byte> known, writer& to) const;
  /// The schema of what `merge` writes.
  stored_schema merged(std::span<const std::byte> known = {}) const noexcept;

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

  bool is_unchanged(std::span<const std::byte> known) const noexcept;

  part root_;
  std::string shape_, names_;
  // See `keep_while_unchanged`.
  std::string original_shape_, original_names_;
  std::vector<std::byte> original_, known_at_load_;
};

}  // namespace coppice::detail
