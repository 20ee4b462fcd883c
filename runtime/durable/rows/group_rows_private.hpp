// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection.hpp>
#include <coppice/runtime/durable/detail/index_spec.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>

#include <array>
#include <atomic>

namespace coppice::detail {

class journal_feed;

struct declared_collection : collection_spec {
  std::string group;
  std::string id;  ///< `<group>/<name>`, as the catalog and operators know it
  std::string prefix;  ///< of its rows
  std::shared_ptr<journal_feed> feed;
};

struct declared_index : index_spec {
  std::string group;
  std::string id;  ///< `<group>/<name>`
  std::uint64_t identity = 0;  ///< equal in builds that write the same rows
  std::string prefix{};  ///< of its rows

  std::string row_key(const void* state, std::string_view actor) const {
    return (prefix + values_in(state)).append(actor);
  }
  /// The same for the state in a record. Empty: it has none. Fails if it is unreadable.
  /// `json` receives the state, unless it is null.
  result<std::string> row_key_in(std::string_view record, std::string_view actor,
                                 std::string* json = nullptr) const;
};

/// The rows that this build commits with the records of one durable group.
struct group_rows {
  /// Fails for a name that is invalid or repeated, and for a negative age.
  static result<std::shared_ptr<const group_rows>> of(const std::string& group, const schema& state,
                                                      const std::vector<collection_spec>& all,
                                                      std::uint64_t writer);
  /// Null: there is none.
  const declared_collection* collection(std::string_view name) const noexcept;
  /// Throws `bad_result` unless the group declares it.
  const declared_collection& require(const collection_spec& wanted) const;
  /// The write mark of this build; see index_rules_private.hpp.
  store::piece mark(std::uint64_t stamp) const;

  std::string group;
  const schema* state = nullptr;
  std::uint64_t writer = 0;  ///< unique to this declaration
  std::vector<declared_collection> collections{};
  std::vector<declared_index> indexes{};
  /// For each shard, the last period whose mark has been committed.
  mutable std::array<std::atomic<std::uint64_t>, store::max_shards> marked_periods{};
};

}  // namespace coppice::detail
