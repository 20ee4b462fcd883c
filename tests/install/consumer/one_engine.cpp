// SPDX-License-Identifier: BSD-3-Clause
// A program on `runtime_core` has the engines that it lists, and no others.
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/engines/postgresql/engine.hpp>
#include <coppice/runtime/node/node.hpp>

#include <iostream>

namespace {

struct total {
  int visits = 0;
};
struct visit {
  std::string page;
  static constexpr auto key = &visit::page;
  using reply = total;
};
struct page : coppice::durable<total, visit> {
  total on(const visit&) { return state(); }
};

/// Each URL fails before a connection is made.
bool start_fails_with(const std::string& url, const std::string& text) {
  coppice::cluster_config config;
  config.cluster.name = "site";
  config.nodes = {{.name = "alpha", .address = "127.0.0.1:0"}};
  config.tls.insecure = true;
  config.store.url = url;
  coppice::node site{{.config = std::make_shared<const coppice::cluster_config>(config),
                      .node = "alpha",
                      .engines = {coppice::engines::postgresql()}},
                     [](coppice::children& top) { top.keyed<page>("pages"); }};
  const auto started = site.start();
  std::cout << (started ? "started" : started.error().message()) << '\n';
  return !started && started.error().message().find(text) != std::string::npos;
}

}  // namespace

int main() {
  const bool listed = start_fails_with("postgresql:///db?colour=red", "parameter of libpq");
  const bool missing = start_fails_with("etcd://127.0.0.1:1", "link coppice::etcd");
  return listed && missing ? 0 : 1;
}
