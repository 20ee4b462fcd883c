// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// The rows of the store's catalog; see docs/internals/catalog.md.
namespace coppice::detail {

/// What a schema is used for. Stored: values are appended.
enum class data_role : std::uint8_t {
  state,
  message,
  reminder,
  request,  ///< under an idempotency key
  reply,  ///< to such a request
  broker_message,
  dead_letter,
  subscription,  ///< has no schema; the event is its topic
  remote_event,
  remote_reply
};

/// A schema that may be stored. Stored: fields are appended.
struct catalog_entry {
  std::string id{};  ///< of a group, queue, topic, journal or table
  data_role role = data_role::state;
  std::string event{};  ///< its name; under an idempotency key, see `request_name`
  std::string shape{}, names{};
  /// From 1; 0: the event has no key; -1: it is unknown. Of rows: their `collection_kind`.
  std::int32_t key_position = -1;
  std::string key_field{};

  stored_schema as_stored() const noexcept { return {shape, names, event}; }
  /// Does not depend on the event's key.
  std::uint64_t identity() const;
  store::piece as_row() const;
};

/// A type of this build that a group stores.
struct schema_use {
  data_role role;
  const schema* of;
  std::string_view request{};  ///< under an idempotency key: the name of its event, or of its type
  std::optional<collection_kind> rows_of{};

  catalog_entry entry_for(std::string_view id) const;
  /// That of `entry_for`, without allocating.
  std::uint64_t identity(std::string_view id) const noexcept;
};

/// The catalog treats a journal or table like a group, with the rows as its states.
inline schema_use use_of(const collection_spec& x) noexcept {
  return {data_role::state, x.type.own, {}, x.kind};
}

/// The rows of idempotency keys have only a hash of their event's name.
std::string request_name(std::uint64_t hash);
/// Begins the keys of the id's catalog rows.
std::string catalog_prefix(std::string_view id);
/// Writes or deletes the rows, whatever they hold.
store::change catalog_change(std::vector<store::piece> rows);

/// The catalog rows that this process has committed. Each shard gets its own copy, so that its
/// data stays listed while another shard is down. Thread-safe, and takes no lock.
class registered_entries {
 public:
  registered_entries() = default;
  ~registered_entries();
  registered_entries(const registered_entries&) = delete;
  registered_entries& operator=(const registered_entries&) = delete;

  bool contains(std::uint64_t identity, std::size_t shard) const noexcept;
  bool is_on_any_shard(std::uint64_t identity) const noexcept;
  /// Ignores rows that do not belong to the catalog.
  void on_committed(const store::piece& row, std::size_t shard);

 private:
  struct link {
    std::uint64_t identity;
    std::size_t shard;
    const link* next;
  };
  std::array<std::atomic<const link*>, 64> buckets_{};
};

}  // namespace coppice::detail
