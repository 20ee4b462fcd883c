// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>

#include <cstdint>

/// The actor `/coppice.keys` deletes expired idempotency keys, on each shard independently. It is
/// the shell around `key_sweep`.
namespace coppice::detail {

/// Call it once. The actor is idle until `sweep_keys_of`.
void start_key_sweeper(coppice::system& home);

// These are thread-safe.
/// A further call replaces the addresses of the shards.
void sweep_keys_of(core& home, store::shard_set shards);
/// A hint for a key that may expire before the sweeper's next read. Times are in milliseconds since
/// 1970.
void expect_key_expiry(core& home, std::int64_t now, std::int64_t expiry);

}  // namespace coppice::detail
