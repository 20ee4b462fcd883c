// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/schema_private.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

namespace coppice::store::pg {

/// Encodes reads as one statement for their records and one for their scans, and decodes the
/// results. Pure.
class read_batch {
 public:
  /// Lower than for changes, because the size of the records is not known in advance.
  static constexpr std::size_t max_records = 64;
  /// The server sends no further scan once the earlier ones have this many bytes.
  static constexpr std::size_t max_scan_bytes = 8 * max_row_bytes;

  /// Takes as many of the leading reads as fit. Both arguments must outlive the batch.
  read_batch(const cluster_scope& cluster, std::span<const look> all);

  std::size_t size() const noexcept { return looks_.size(); }
  /// The queries refer to the batch.
  void add_queries(std::vector<query>& to) const;
  /// `results` begins with those of the queries. Returns fewer than `size` if the scans were large.
  std::vector<record> records(std::span<const rows> results) const;

 private:
  void add_rows(const rows& found, std::vector<record>& to) const;

  const cluster_scope& cluster_;
  std::span<const look> looks_;
  std::vector<std::size_t> key_of_look_, look_of_scan_;
  array keys_{element::bytea, 0};
  std::vector<array> scan_arrays_;
  const std::string bytes_of_scan_ = int8(max_row_bytes), bytes_of_all_ = int8(max_scan_bytes);
};

}  // namespace coppice::store::pg
