// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <libpq-fe.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

/// Parameters and results in PostgreSQL's binary format. A `bytea` needs no encoding.
namespace coppice::store::pg {

template <class Number>
std::string big_endian(Number n) {
  std::string bytes;
  for (int shift = 8 * (sizeof n - 1); shift >= 0; shift -= 8)
    bytes += static_cast<char>(n >> shift & 255);
  return bytes;
}
inline std::string int4(std::uint32_t n) { return big_endian(n); }
inline std::string int8(std::uint64_t n) { return big_endian(n); }

/// The OIDs of the types that are used in arrays.
enum class element : std::uint8_t { bytea = 17, bigint = 20, integer = 23 };

/// A one-dimensional array without nulls. The caller adds exactly `size` elements.
class array {
 public:
  array(element type, std::size_t size) {
    constexpr std::uint32_t dimensions = 1, has_nulls = 0, lower_bound = 1;
    bytes_ = int4(dimensions) + int4(has_nulls) + int4(static_cast<std::uint32_t>(type)) +
             int4(static_cast<std::uint32_t>(size)) + int4(lower_bound);
  }
  /// Adds one element, the concatenation of both arguments.
  void add(std::string_view head, std::string_view tail = {}) {
    bytes_ += int4(static_cast<std::uint32_t>(head.size() + tail.size()));
    bytes_ += head;
    bytes_ += tail;
  }
  std::string_view bytes() const noexcept { return bytes_; }

 private:
  std::string bytes_;
};

/// Owns the result of one statement.
class rows {
 public:
  explicit rows(PGresult* owned) noexcept : result_(owned, &PQclear) {}

  const PGresult* get() const noexcept { return result_.get(); }
  int count() const noexcept { return PQntuples(get()); }
  std::string_view bytes(int row, int column) const noexcept {
    return {PQgetvalue(get(), row, column),
            static_cast<std::size_t>(PQgetlength(get(), row, column))};
  }
  /// Reads a non-negative integer of any width, or a boolean.
  std::uint64_t number(int row, int column) const noexcept {
    std::uint64_t n = 0;
    for (const char c : bytes(row, column)) n = n << 8 | static_cast<unsigned char>(c);
    return n;
  }

 private:
  std::unique_ptr<PGresult, void (*)(PGresult*)> result_;
};

}  // namespace coppice::store::pg
