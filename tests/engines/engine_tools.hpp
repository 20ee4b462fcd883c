// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>

#include "etcd_servers.hpp"
#include "postgresql_servers.hpp"

// Databases on servers of the test's own.

using namespace std::chrono_literals;
using namespace coppice::store;

inline coppice::result<std::unique_ptr<database>> open_servers(server_options& to) {
  return coppice::detail::find_engine(to.url).value()->open_store(to);
}

inline server_options options_of(const servers::etcd& all) {
  return {.url = all.url(), .cluster = "shop"};
}
/// They require no standby, even if the URL lists one.
inline server_options options_of(const servers::postgresql& one) {
  return {.url = one.url(),
          .password = {coppice::secret::source::file, one.file("password")},
          .cluster = "shop",
          .require_standby = false};
}

/// Makes the test case run twice: with direct connections, and through PgBouncer.
class each_route {
 public:
  explicit each_route(const servers::postgresql& target) : options_(options_of(target)) {
    SUBCASE("directly") {}
    SUBCASE("through PgBouncer") { options_.url = pooler_.emplace(target).url(); }
  }
  /// The options of a node that has not connected yet.
  server_options options(const std::string& cluster = "shop") const {
    server_options to = options_;
    to.cluster = cluster;
    return to;
  }

 private:
  server_options options_;
  std::optional<servers::pgbouncer> pooler_;
};

inline std::unique_ptr<database> opened(server_options& to) {
  auto made = open_servers(to);
  REQUIRE_MESSAGE(made, (made ? "" : made.error().message()));
  return std::move(*made);
}
