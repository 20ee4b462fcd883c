// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/engine.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>

namespace coppice::engines {

const detail::engine* postgresql() noexcept {
  static constexpr detail::engine descriptor{.name = "PostgreSQL",
                                             .schemes = {"postgresql", "postgres"},
                                             .check_url = &detail::parse_postgresql_url,
                                             .open_store = &store::open_postgresql,
                                             .read_snapshot = &store::read_postgresql_snapshot,
                                             .write_snapshot = &store::write_postgresql_snapshot,
                                             .restore_replaces_records = true,
                                             .shards = &store::postgresql_shards};
  return &descriptor;
}

}  // namespace coppice::engines
