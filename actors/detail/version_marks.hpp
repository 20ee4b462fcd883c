// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/writer.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

/// The bytes of a value with versions: the fields of version 1, if it is written, and then a mark
/// and a *form* for each later version. See "Versions" in docs/internals/codec.md.
namespace coppice::detail {

/// With `fields`, the mark also gets a hash of so many fields of the array at the offset `start`.
std::byte* put_version_mark(writer& w, std::byte* at, std::uint32_t version, std::size_t start,
                            std::size_t fields);

struct form_layout {
  /// The index of that version's form among the array's elements; 0: it has none.
  std::size_t index_of(std::uint32_t version) const noexcept;

  std::size_t first_fields = 0;  ///< of version 1
  std::vector<std::uint32_t> later_versions{};
  /// An earlier release has changed version 1, and has preserved the later forms unread.
  bool is_outdated = false;
};
/// Of the array that `from` reads next.
form_layout layout_of(reader from);

/// Whether a value at any depth `is_outdated`.
bool has_outdated_forms(std::span<const std::byte> value);
/// The size of `value` with only the largest version of each of its parts.
std::size_t largest_form_size(std::span<const std::byte> value);

/// Describes the exception that is being handled. The text lasts until this thread's next call.
const char* conversion_failure(const char* function, std::uint32_t version) noexcept;

}  // namespace coppice::detail
