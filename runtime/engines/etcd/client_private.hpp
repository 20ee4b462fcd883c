// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace coppice::store {

/// The connection of a backup or a restore. It has long timeouts and repeats a failed request on
/// the next server, so all its requests must be idempotent.
class etcd_client {
 public:
  /// `options` must outlive the client.
  explicit etcd_client(server_options& options) : options_(options) {}

  /// Errors are those of `etcd_connection::post`.
  result<etcd_message> post(const char* path, std::string_view body);
  /// Works on a full etcd too, as do `count` and `next_page`.
  result<etcd_entry> get(const std::string& key);

  struct key_count {
    std::uint64_t keys = 0, revision = 0;
  };
  /// Counts the keys with a prefix that ends in '/'.
  result<key_count> count(const std::string& prefix);
  /// Reads the pager's next page, which may be empty, at the current revision.
  result<std::vector<etcd_entry>> next_page(etcd_pager& pager, bool keys_only = false);
  /// See `compact_etcd`.
  void compact();

 private:
  /// etcd limits a page by keys, not by bytes, and any value may have a megabyte.
  static constexpr std::size_t min_page_keys = 2, max_page_keys = 256;

  result<etcd_message> post_once(const char* path, std::string_view body);

  server_options& options_;
  std::unique_ptr<etcd_connection> line_;
  std::string servers_id_;  ///< empty until a server has answered
  std::size_t page_keys_ = min_page_keys;
};

}  // namespace coppice::store
