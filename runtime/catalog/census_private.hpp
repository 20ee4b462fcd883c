// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/key_rules_private.hpp>
#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace coppice::detail {

/// What a store may hold. Sent to commands: fields are appended.
struct stored_schemas {
  std::vector<catalog_entry> entries{};
  std::map<std::string, removed_fields> removed{};  ///< by group
  bool is_complete = false;
  std::map<std::string, stored_keys> keys{};  ///< by group

  bool has_records(const std::string& group) const;
};

/// Whether rows under the id `stored` belong to the group, queue or topic `declared`. The id of an
/// inbox may be shortened.
bool belongs_to(const std::string& stored, const std::string& declared);

/// Finds the schemas in rows of the store, which may come in any order, except that the home's
/// catalog precedes those of other shards. Pure.
class schema_census {
 public:
  using entry_map = std::map<std::uint64_t, catalog_entry>;  ///< by identity

  void add(const store::piece& row);
  /// Not all rows with the root and the id of this key are added, so the catalog counts for them.
  void skip_range_of(std::string_view key);
  /// All messages and reminders of this group, queue or topic are added after all.
  void unskip_events_of(const std::string& id);

  /// The schemas of the data.
  entry_map found() const;
  /// The rows of the catalog.
  const entry_map& registered() const noexcept { return registered_; }
  stored_schemas summary() const;

 private:
  void note(const catalog_entry& entry);
  void add_removed_fields(const std::string& id, const std::string& value);
  void add_record(const std::string& id, std::string_view key, const std::string& value);
  void add_outbox_row(const std::string& id, const std::string& value);
  void add_queue_row(const std::string& queue, std::string_view rest, const std::string& value);
  void add_idempotency_row(const std::string& id, const std::string& value);
  /// False: `body` is no `stored_message`.
  bool add_wrapped(const std::string& id, std::string_view body, data_role role);

  using partition_id = std::pair<std::string, std::string>;  ///< the queue and the key

  entry_map found_, registered_;
  std::map<std::string, removed_fields> removed_;
  std::map<std::string, stored_keys> keys_;
  std::map<partition_id, std::vector<std::string>> schema_tables_;
  std::set<std::tuple<partition_id, std::uint32_t, data_role>> used_numbers_;
  std::set<std::pair<std::string, data_role>> skipped_;
  bool has_overflowed_ = false;
};

}  // namespace coppice::detail
