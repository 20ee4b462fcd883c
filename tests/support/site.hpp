// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>

#include "process.hpp"

using namespace std::chrono_literals;

/// A cluster of processes that share a store, in a folder of its own.
struct site {
  static inline const std::string nodes[] = {"alpha", "beta", "gamma"};

  std::filesystem::path folder;
  std::shared_ptr<const coppice::cluster_config> config;

  site() {
    std::string name = std::filesystem::temp_directory_path() / "cluster-XXXXXX";
    folder = ::mkdtemp(name.data());
    coppice::cluster_config c;
    c.cluster = {.name = "site", .profile = coppice::cluster_profile::loopback};
    c.tls.insecure = true;
    c.liveness = {.heartbeat = coppice::loopback_liveness.heartbeat,
                  .suspect_after = coppice::loopback_liveness.suspect_after,
                  .unreachable_after = coppice::loopback_liveness.unreachable_after};
    for (const std::string& each : nodes)
      c.nodes.push_back({.name = each, .address = "unix:" + (folder / each).string()});
    config = std::make_shared<const coppice::cluster_config>(std::move(c));
  }
  ~site() { std::filesystem::remove_all(folder); }
  std::string file() const { return folder / "site.db"; }

  coppice::node_options options(const std::string& node) const {
    coppice::node_options o;
    o.name = "site";
    o.node = node;
    o.config = config;
    o.data = file();
    o.log.level = coppice::log_level::off;
    return o;
  }
  std::unique_ptr<tools::process> start_store() const {
    return std::make_unique<tools::process>([&] {
      auto opened = coppice::store::sqlite_file::open(file(), 10s);
      const auto listening = coppice::store::listen_at(coppice::store::socket_of(file()));
      if (!opened || !listening) return 1;
      if (!(*opened)->serve_backups()) return 1;
      int never[2];
      if (::pipe(never) != 0) return 1;
      coppice::store::server serving{std::move(*opened), *listening};
      return serving.run(never[0]) ? 0 : 1;
    });
  }
};
