// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>

#include <doctest/doctest.h>

#include <memory>

#include "etcd_servers.hpp"
#include "postgresql_servers.hpp"

// Databases on servers of the test's own.

using namespace std::chrono_literals;
using namespace coppice::store;

inline server_options options_of(const servers::etcd& all) {
  return {.url = all.url(), .cluster = "shop"};
}
inline server_options options_of(const servers::postgresql& one) {
  return {.url = one.url(),
          .password = {coppice::secret::source::file, one.file("password")},
          .cluster = "shop"};
}

inline std::unique_ptr<database> opened(server_options& to) {
  auto made = open_servers(to);
  REQUIRE_MESSAGE(made, (made ? "" : made.error().message()));
  return std::move(*made);
}
