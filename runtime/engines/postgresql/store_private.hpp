// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <memory>
#include <string>

/// The entry points of the PostgreSQL engine; see `detail::engine`.
namespace coppice::store {

result<std::unique_ptr<database>> open_postgresql(server_options& to);
result<std::unique_ptr<snapshot_reader>> read_postgresql_snapshot(server_options& to);
result<std::unique_ptr<snapshot_writer>> write_postgresql_snapshot(server_options& to);

result<std::unique_ptr<snapshot_hold>> prepare_postgresql_hold(server_options& to);
result<std::unique_ptr<snapshot_writer>> write_postgresql_shard(server_options& to,
                                                                const std::string& next);
result<usage> find_postgresql_users(const server_options& to);
extern const shard_api postgresql_shards;

}  // namespace coppice::store

namespace coppice::detail {

/// The part of `parse_url` that calls libpq. Also accepts a connection string of keywords and
/// values. Call it before connecting: libpq's own errors quote a malformed URL with its password.
result<server_url> parse_postgresql_url(std::string_view text);

}  // namespace coppice::detail
