// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/engine.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>

namespace coppice::engines {

const detail::engine* etcd() noexcept {
  static constexpr detail::engine descriptor{.name = "etcd",
                                             .schemes = {"etcd"},
                                             .check_url = &detail::parse_url,
                                             .open_store = &store::open_etcd,
                                             .read_snapshot = &store::read_etcd_snapshot,
                                             .write_snapshot = &store::write_etcd_snapshot,
                                             .max_value_bytes = 1'200'000,
                                             .members = &store::etcd_members,
                                             .shards = &store::etcd_shards,
                                             .rows_per_transaction = 100};
  return &descriptor;
}

}  // namespace coppice::engines
