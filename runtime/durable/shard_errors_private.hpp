// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>

#include <cstddef>
#include <cstdint>
#include <string>

/// A timeout does not say which shard a request has waited for, so callers add that.
namespace coppice::detail {

/// Such as "shard 2 of the store does not answer", for the bits of `shards`. Empty if it has none.
inline std::string silent_shards_text(std::uint32_t shards) {
  std::string text;
  for (std::size_t i = 0; i < store::max_shards; ++i)
    if ((shards >> i & 1) != 0)
      text.append(text.empty() ? "" : ", ") += "shard " + std::to_string(i);
  if (text.empty()) return text;
  const bool is_one = (shards & (shards - 1)) == 0;
  return text + (is_one ? " of the store does not answer" : " of the store do not answer");
}

/// Leaves other errors than timeouts unchanged.
inline error naming_silent_shards(const error& failure, std::uint32_t shards) {
  if (shards == 0 || (failure.code() != errc::timeout && failure.code() != errc::expired))
    return failure;
  return {failure.code(), silent_shards_text(shards) + "; see `coppice status`", {}, failure.why()};
}

}  // namespace coppice::detail
