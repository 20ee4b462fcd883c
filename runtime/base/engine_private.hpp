// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>
#include <coppice/runtime/base/detail/engine.hpp>
#include <coppice/runtime/base/url_private.hpp>

#include <array>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice {
struct queue_config;
}

namespace coppice::store {
class database;
class snapshot_reader;
class snapshot_writer;
struct member_api;
struct server_options;
struct shard_api;
}  // namespace coppice::store

namespace coppice::detail {

class event_broker;

/// Describes an optional store or broker. A node selects it by the scheme of a URL.
struct engine {
  std::string_view name;  ///< for messages
  std::array<std::string_view, 2> schemes;  ///< without "://"; the second may be empty
  /// Checks a URL and its options, like `parse_url`.
  result<server_url> (*check_url)(std::string_view url);

  // For a store; null for a broker. `to` must outlive the results.
  /// Connects. Errors: `unreachable`, no server accepts the connection; `limit`, the server is too
  /// full to create the store. A later attempt may succeed in both cases.
  result<std::unique_ptr<store::database>> (*open_store)(store::server_options& to) = nullptr;
  /// For a backup. Creates no store; `not_found` if the cluster has none on these servers.
  result<std::unique_ptr<store::snapshot_reader>> (*read_snapshot)(store::server_options& to) =
      nullptr;
  /// For a restore.
  result<std::unique_ptr<store::snapshot_writer>> (*write_snapshot)(store::server_options& to) =
      nullptr;
  bool restore_replaces_records = false;  ///< otherwise the cluster must have none

  // For a broker; null for a store.
  /// Does not connect yet. `queue` is the name on the broker. `listener` may be empty, and is
  /// called on the thread that uses the result.
  std::shared_ptr<event_broker> (*open_broker)(const queue_config& to, std::string queue,
                                               store::availability_listener listener) = nullptr;
  /// The mistakes in `queue_config::properties`, each continuing the sentence "queue.properties ".
  /// Null if the engine has no properties.
  std::vector<std::string> (*check_queue)(const queue_config& to) = nullptr;
  /// Sentences about settings that are valid, but may fail. Null: there are none.
  std::vector<std::string> (*queue_warnings)(const queue_config& to) = nullptr;

  std::size_t max_value_bytes = 0;  ///< of a store's row; 0: any that the runtime writes
  const store::member_api* members = nullptr;  ///< null: it cannot serve `replicas` in [store]
  const store::shard_api* shards = nullptr;  ///< null for a broker
  /// A change with more rows takes the store several transactions. 0: none does.
  std::size_t rows_per_transaction = 0;
};

using engine_list = std::span<const engine* const>;

/// The engines that the linked library includes: all that were built for `coppice::runtime`, and
/// none for `coppice::runtime_core`. Defined in runtime/engines.
engine_list bundled_engines() noexcept;

/// The engine for the URL's scheme, from `listed` or else from the bundled ones. Errors continue a
/// sentence, like those of `parse_url`: `not_found` names the target to link, and `invalid` means
/// that no release knows the scheme.
result<const engine*> find_engine(std::string_view url, engine_list listed = {});

}  // namespace coppice::detail
