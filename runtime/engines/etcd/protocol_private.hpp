// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/fields_private.hpp>
#include <coppice/runtime/engines/etcd/message_private.hpp>
#include <coppice/runtime/engines/etcd/pager_private.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// Requests and responses of etcd's key-value service.
namespace coppice::store {

// By default a server accepts 1.5 MiB in a request and 128 operations in a transaction. A nested
// transaction may have as many operations as its parent leaves unused.
inline constexpr std::size_t etcd_bytes = 1'250'000, etcd_operations = 128;
/// The size of an operation without its key and value.
inline constexpr std::size_t etcd_operation_bytes = 64;

/// 0 if `text` is not a number.
std::uint64_t from_decimal(std::string_view text);

/// etcd's revision when it produced a response.
std::uint64_t revision_in(const etcd_message& response);
std::string cluster_id_in(const etcd_message& response);
/// Whether the comparisons of a transaction have held.
bool has_succeeded(const etcd_message& response);
/// The result of each operation of a transaction; empty if it is not of this `kind`.
std::vector<etcd_message> results_in(const etcd_message& response, etcd_message::field kind);
/// The result of the `index`th operation of a transaction, which was a `get`.
etcd_message range_in(const etcd_message& response, std::size_t index = 0);

struct etcd_entry {
  std::string key{}, value{};
  std::uint64_t revision = 0;  ///< of its last change; 0: the key does not exist
};
etcd_entry entry_of(const etcd_message& key_value);
std::vector<etcd_entry> entries_in(const etcd_message& range);
/// The first entry in the result of a range request, or an empty one.
etcd_entry first_entry(const etcd_message& range);
/// The entries in the result of the pager's current request. Advances the pager past them.
std::vector<etcd_entry> take_page(const etcd_message& range, etcd_pager& pager);

/// A request for one key, or for the keys from `key` to before `end`.
struct etcd_range {
  std::string key, end{};
  std::size_t limit = 0;
  bool keys_only = false, count_only = false;
  std::uint64_t revision = 0;  ///< reads the keys as they were at this revision; 0: the current one

  std::string text() const;
};

/// Builds a transaction: its operations run only if all its comparisons hold.
class transaction {
 public:
  /// Requires that the key, or each key before `end`, was last changed at `revision`; with 0, that
  /// it does not exist.
  void compare(std::string_view key, std::uint64_t revision, std::string_view end = {});
  /// Requires that the key has this value. If any comparison fails, the response holds the key.
  void guard(std::string_view key, std::string_view value);
  /// Follows `guard`, and requires that the key does not exist. If any comparison fails, the
  /// response holds this key as its second result.
  void guard_absent(std::string_view key);
  void put(std::string_view key, std::string_view value, std::uint64_t lease = 0);
  /// Deletes one key, or the keys from `key` to before `end`.
  void drop(std::string_view key, std::string_view end = {});
  void get(const etcd_range& range);
  void add(const transaction& nested);
  const std::string& text() const noexcept { return request_.bytes; }

 private:
  void add(etcd_message::field kind, std::string_view operation,
           etcd_message::field list = etcd_field::txn_request::success);

  etcd_request request_;
};

}  // namespace coppice::store
