// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/base/catalog_announcement_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Decides whether the catalog is complete, and directs the scan that completes it. Pure.
///
/// A store may have data from before the catalog, or may have lost rows of it. So the catalog is
/// known to be complete only after a scan: while nodes keep running, or the stamp is current.
///
/// A scan reads the stamp of each shard, and then all rows. It ends by writing the missing rows to
/// the home, and to each shard its stamp.
class catalog_survey {
 public:
  static constexpr std::chrono::milliseconds retry_delay{1'000};

  struct after_read {
    std::chrono::milliseconds pause{};  ///< until the next request
    std::string progress{};  ///< for the log; usually empty
  };

  catalog_survey(std::string node, std::size_t shards) : node_(std::move(node)), shards_(shards) {}

  bool is_complete() const noexcept { return is_complete_; }
  /// What the node tells its peers.
  catalog_announcement::phase phase() const noexcept;

  /// Returns whether the node has just learnt from a peer that the catalog is complete.
  bool follow(const std::vector<catalog_peer>& peers);
  /// A process checks the stamp of each shard once, before its first sample there.
  bool has_checked_stamp(std::size_t shard) const { return checked_shards_.contains(shard); }
  /// Takes the answer to `epoch_stamps::question`. Returns whether the stamps make a scan needless.
  bool check_stamp(std::size_t shard, const store::record& answer);

  /// Returns whether a scan has begun. `skipped_shards`: those that the last sample could not read.
  bool begin_if_needed(std::uint32_t skipped_shards);
  /// Call it after each pause. Abandons a scan that is no longer needed, and then returns false.
  bool continue_if_needed(bool is_node_stopping);
  bool is_scanning() const noexcept { return is_scanning_; }

  /// The shard that has to answer `question`, or else to store `rows_to_write`.
  std::size_t shard() const;
  /// Nothing: all rows have been read.
  std::optional<store::look> question() const;
  /// After an error, the question stays the same.
  after_read on_read(const result<store::record>& answer, tick asked_at, tick now);
  std::vector<store::piece> rows_to_write() const;
  /// The last shard's write ends the scan. After a failure, the writes begin again at the home.
  void on_written(bool has_succeeded);

 private:
  bool is_needed() const noexcept;
  std::string report_progress(std::size_t rows, tick now);

  std::string node_;
  std::size_t shards_;
  bool is_complete_ = false, is_scanning_ = false;
  bool yields_to_peer_ = false;  ///< a peer with a lower name is scanning
  std::set<std::size_t> checked_shards_;
  std::size_t current_stamps_ = 0;

  struct attempt {
    catalog_scan scan = catalog_scan::everything();
    std::vector<std::uint64_t> stamps{};  ///< by shard, from before the first page
    std::size_t written_shards = 0;
    std::string reason{};  ///< empty once it is logged
    std::uint64_t rows = 0;
    tick report_at = 0;
  };
  attempt attempt_;
};

}  // namespace coppice::detail
