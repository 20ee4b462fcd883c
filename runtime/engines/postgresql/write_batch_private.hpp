// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/schema_private.hpp>

#include <span>
#include <string_view>
#include <vector>

namespace coppice::store::pg {

/// Encodes changes for the cheapest statement that can apply them, and decodes its result. Pure.
class write_batch {
 public:
  /// The changes must repeat no key. Both arguments must outlive the batch.
  write_batch(const cluster_scope& cluster, std::span<const change> all);

  /// Changes nothing unless the store has the identity `id`. The query refers to the batch,
  /// and must follow `lock_for_write`.
  query as_query(std::string_view id) const;
  std::vector<written> outcomes(const rows& result) const;

 private:
  const cluster_scope& cluster_;
  const std::span<const change> changes_;
  const statement* statement_ = &update_all;
  std::vector<array> arrays_;
};

}  // namespace coppice::store::pg
