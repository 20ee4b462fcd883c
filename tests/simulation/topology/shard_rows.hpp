// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service.hpp"

#include <coppice/runtime/store/shards/adoption_note_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <string>

/// The invariants of the rows in a store with shards.
namespace topology {

/// From now on, fails the test unless each row is written on its owner's shard, and by no other
/// actor than its owner. A restore derives the owner from the row alone, so the two must agree.
inline void check_placement(service& of) {
  const std::size_t count = of.planned.shards;
  for (std::size_t shard = 0; count > 1 && shard < count; ++shard) {
    auto& hook = of.store.records_of_shard(shard).before_write;
    hook = [&of, count, shard, next = hook](const store::change& c) {
      const auto check = [&](const std::string& key, const std::string& value) {
        const std::string owner = store::owner_of(key, value);
        if (owner.empty() && (store::may_be_on_any_shard(key) || key.starts_with("m:"))) return;
        if (store::shard_of(key, value, count) != shard ||
            (c.key.starts_with("s/") && !value.empty() && owner != c.key))
          of.deletions.report(key + " is written with " + c.key + " on shard " +
                              std::to_string(shard));
      };
      if (!c.value.empty()) check(c.key, c.value);
      for (const store::piece& row : c.pieces) check(row.key, row.value);
      if (next) next(c);
    };
  }
}

/// Describes an adoption note. Empty: there is none.
inline std::string any_note(testing::memory_store& in) {
  for (std::size_t shard = 0; shard < in.shard_count(); ++shard)
    for (const auto& [key, row] : in.records_of_shard(shard).all())
      if (store::adoption_note::is_key(key)) return "the note " + key + " remains";
  return {};
}

}  // namespace topology
