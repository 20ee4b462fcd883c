// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/runtime/store/epoch_private.hpp>

#include <chrono>
#include <cstdint>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::store {

/// Keys with this prefix are reserved for the records of durable actors.
inline constexpr std::string_view actor_record_prefix = "s/";

/// Whether the value expires, see `tombstone_format`. The SQL engines repeat this test in `sweep`.
constexpr bool is_tombstone(std::string_view key, std::string_view value) noexcept {
  return key.starts_with(actor_record_prefix) &&
         value.starts_with(static_cast<char>(tombstone_format));
}

struct batch_outcome {
  std::vector<written> changes{};
  std::vector<record> records{};  ///< of the leading reads
};

/// Holds the records, in a file or on remote servers. Functions block. Not thread-safe.
///
/// Errors: `limit`, the store is full and nothing was written; `unreachable`, it does not respond
/// and the outcome is unknown, so retry; `failed`, the same for a file, which must be opened again;
/// `invalid`, one of the requests can never succeed, and nothing was written; `later`, another
/// transaction has locked a row of one of the changes, and nothing was written.
class database {
 public:
  database() = default;
  virtual ~database() = default;
  database(const database&) = delete;
  database& operator=(const database&) = delete;

  /// The store's identity: random bytes, chosen when it is created or restored.
  virtual const std::string& id() const noexcept = 0;
  /// Applies the changes in order, each independently of the others. When this returns, they
  /// survive a crash of the process.
  virtual result<std::vector<written>> write(std::span<const change> all) = 0;
  /// How many of the leading changes one `write` accepts.
  virtual std::size_t max_changes_per_write(std::span<const change> all) const {
    return all.size();
  }
  /// Whether a `write` costs far more than its changes, so that a short pause for further ones
  /// pays.
  virtual bool has_costly_commits() const noexcept { return false; }
  virtual result<record> read(const look& l) = 0;
  /// Performs as many of the leading reads as fit into one request.
  virtual result<std::vector<record>> read_together(std::span<const look> all);
  /// Like `write`, and then performs the leading reads that fit into the same request, if any do.
  /// A read that fails is left out.
  virtual result<batch_outcome> write_and_read(std::span<const change> changes,
                                               std::span<const look> looks);
  /// Returns a number greater than all earlier ones and than the clock in microseconds.
  virtual result<std::uint64_t> take_number() = 0;
  /// No later write gets a lower version, unless a clock goes back. 0: the engine needs no `sweep`.
  virtual result<std::uint64_t> next_version() { return std::uint64_t{0}; }
  /// Deletes some or all of the tombstones whose version is below the given one, and which are
  /// older than a day by the wall clock. Other requests wait meanwhile. See `tombstone_sweeper`.
  /// Returns true if it has stopped after `most` of them. An engine that bounds the work in another
  /// way ignores that limit.
  virtual bool sweep(std::uint64_t /*below*/ = INT64_MAX, std::uint32_t /*most*/ = UINT32_MAX) {
    return false;
  }
  /// Returns some unused space to the file system, if that is due; other requests wait meanwhile.
  /// Call it between batches and once a second, and again after `shrink_interval` if it returns
  /// true.
  virtual bool shrink() { return false; }
  static constexpr std::chrono::milliseconds shrink_interval{10};

  /// A stop request means that the caller no longer waits for a result.
  std::stop_token stop{};
};

/// Like `write`, but if the store is full, version checks are still answered and other changes
/// report `written::full`.
result<std::vector<written>> write_what_fits(database& to, std::span<const change> all);
/// What `write_what_fits` does if the store is full.
result<std::vector<written>> refuse_as_full(database& to, std::span<const change> all);

/// If `question` asks for `epoch_key`, puts the store's identity into its answer.
void add_epoch(const database& from, const look& question, record& answer);

/// A store's numbers count microseconds, and a node sends fewer than 2^8 requests in each.
inline constexpr int calls_per_number = 8;

/// Microseconds since 1970.
std::uint64_t microseconds_now();

}  // namespace coppice::store
