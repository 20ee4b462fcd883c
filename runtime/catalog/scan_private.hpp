// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/census_private.hpp>
#include <coppice/runtime/catalog/description_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// Reads the store for a `schema_census`, page by page. It reads each range on every shard before
/// it begins the next, so it finds a message that moves to another shard meanwhile. Pure.
class catalog_scan {
 public:
  /// The first rows of each group, queue and topic, and the catalog for the others.
  static catalog_scan sample(std::size_t shards = 1);
  static catalog_scan everything(std::size_t shards = 1);
  /// All rows of one group, queue or topic.
  static catalog_scan of(const std::string& id, std::size_t shards = 1);

  /// Nothing: the scan is complete.
  std::optional<store::look> question() const;
  /// The shard that has to answer `question`.
  std::size_t shard() const noexcept { return shard_; }
  void take(const store::record& answer);
  /// Instead of `take`: continues a sample without that shard, which must not be the home.
  void skip_shard();
  /// One bit for each.
  std::uint32_t skipped_shards() const noexcept { return skipped_shards_; }
  /// Continues a complete sample with all messages and reminders of each id for which only the
  /// catalog lists an event that the build has dropped.
  void look_for_dropped_events(const build_description& build);
  const schema_census& census() const noexcept { return census_; }
  /// The result of a sample. If it has skipped a shard, it is incomplete, and keeps the entries of
  /// the `earlier` result, whose data may be there.
  stored_schemas summary(bool is_catalog_complete, const stored_schemas& earlier = {}) const;

  /// The catalog's rows for schemas that were found, and that it lacks.
  std::vector<store::piece> missing_rows() const;
  /// After a scan `of` an id: deletions for the schemas that are neither found nor in `written`.
  /// Those of messages on a broker, which no scan finds, are included if `is_broker_drained`.
  std::vector<store::piece> unused_rows(const std::vector<catalog_entry>& written,
                                        bool is_broker_drained) const;

 private:
  catalog_scan(std::vector<std::string> prefixes, bool is_sample, std::size_t shards);
  void begin_next_range();

  std::vector<std::string> prefixes_;
  bool is_sample_;
  std::size_t shards_, shard_ = 0, at_ = 0;
  std::uint32_t skipped_shards_ = 0;
  std::string cursor_;
  std::string range_;  ///< the root and id of the last row
  std::size_t range_rows_ = 0, range_bytes_ = 0;
  schema_census census_;
};

/// The row that updates the group's `removed_fields` for a running build; none if it is current.
std::optional<store::piece> removed_fields_row(const stored_schemas& stored,
                                               const std::string& group, const schema& state);

/// Whether a serving build records `own` as the group's keys. It keeps the keys of records that it
/// would not find. `has_written`: it has committed a record, perhaps after `stored` was read.
bool should_record_keys(const stored_schemas& stored, const std::string& group,
                        const key_definitions& own, bool has_written);

}  // namespace coppice::detail
