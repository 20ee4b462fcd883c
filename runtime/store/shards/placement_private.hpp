// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/shard_set.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Which of a store's `count` shards holds a key. Stored data depends on it, so it must never
/// change. See docs/internals/shards.md. Pure.
namespace coppice::store {

inline constexpr std::size_t home_shard = 0;

/// The key of the durable actor's record that the key belongs to; empty if there is none. Only the
/// row of an index needs its `value`.
std::string owner_of(std::string_view key, std::string_view value = {});
std::size_t shard_of_record(std::string_view record_key, std::size_t count) noexcept;
/// The shard of the key's owner, or else the home.
std::size_t shard_of(std::string_view key, std::string_view value, std::size_t count);
/// Whether the key does not determine the shard: a row of the catalog or of an index.
bool may_be_on_any_shard(std::string_view key) noexcept;
/// The only shard that can have keys from `from` to before `to`; nothing if there are several.
std::optional<std::size_t> shard_of_range(std::string_view from, std::string_view to,
                                          std::size_t count);

struct placed_change {
  std::size_t shard = home_shard;
  change what;
};
/// The first part decides the outcome. A change that writes no record may also delete rows of other
/// shards, which the further parts do. Any other change that spans shards fails with `invalid`.
result<std::vector<placed_change>> place(change whole, std::size_t count);

}  // namespace coppice::store
