// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <optional>
#include <vector>

namespace coppice::store {

/// Answers a `look` from the shards that it concerns, with the rows that a single store would
/// return. Of a key that several shards have, the lowest shard's value counts. Pure.
class merged_read {
 public:
  merged_read(look question, std::size_t shards);

  /// The next read on this shard; nothing: the shard has contributed all that is needed.
  std::optional<look> question(std::size_t shard) const;
  void take(std::size_t shard, record page);
  /// Leaves the shard out of a scan of several shards, unless it has the record that is asked for.
  void omit(std::size_t shard);
  bool is_complete() const noexcept;
  /// Call it once, when the read is complete.
  record finish();

 private:
  struct part {
    bool needs_record = false, needs_rows = false;
    std::vector<piece> rows{};
    std::size_t bytes = 0;
  };

  const look question_;
  std::vector<part> parts_;
  bool is_merged_ = false;
  record found_;
};

}  // namespace coppice::store
