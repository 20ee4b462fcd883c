// SPDX-License-Identifier: BSD-3-Clause
// Engines are optional. This program links `runtime_core`, which bundles none.
#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/store/servers_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include "scratch.hpp"

using namespace std::chrono_literals;
namespace store = coppice::store;
using coppice::result;

namespace {

store::table records;

class table_database final : public store::database {
 public:
  result<std::vector<store::written>> write(std::span<const store::change> all) override {
    std::vector<store::written> done;
    for (const store::change& c : all) done.push_back(records.write(c));
    return done;
  }
  result<store::record> read(const store::look& l) override { return records.read(l); }
  result<std::uint64_t> take_number() override { return 1; }
  const std::string& id() const noexcept override { return id_; }

 private:
  const std::string id_ = "table";
};

constexpr coppice::detail::engine table_engine{
    .name = "a table",
    .schemes = {"table"},
    .check_url = [](std::string_view) -> result<coppice::detail::server_url> {
      return coppice::detail::server_url{};
    },
    .open_store = [](store::server_options&) -> result<std::unique_ptr<store::database>> {
      return std::unique_ptr<store::database>{std::make_unique<table_database>()};
    }};

struct total {
  int visits = 0;
};
struct visit {
  std::string page;
  static constexpr auto key = &visit::page;
  using reply = total;
};
struct page : coppice::durable<total, visit> {
  total on(const visit&) { return total{++change().visits}; }
};

/// Starts a node with this store, and visits a page once.
result<total> visit_once(const std::string& url, const coppice::detail::engine* listed) {
  const tools::scratch folder;
  coppice::cluster_config config;
  config.cluster.name = "site";
  config.nodes = {{.name = "alpha", .address = "unix:" + (folder.path / "alpha").string()}};
  config.tls.insecure = true;
  config.store.url = url;
  coppice::node_options options{.config = std::make_shared<const coppice::cluster_config>(config),
                                .node = "alpha",
                                .log = {.file = folder.path / "log"}};
  if (listed) options.engines.push_back(listed);
  coppice::ref<visit> pages;
  coppice::node site{options, [&](coppice::children& top) { pages = top.keyed<page>("pages"); }};
  if (const auto started = site.start(); !started) return started.error();
  return site.outside().ask(std::exchange(pages, {}), visit{"home"}, 60s);
}

}  // namespace

TEST_CASE("a program adds an engine by listing it") {
  CHECK(visit_once("table://", &table_engine).value().visits == 1);
  CHECK(visit_once("table://", &table_engine).value().visits == 2);
  CHECK(records.all().contains("s/pages/home"));
}

TEST_CASE("a store whose engine is not linked fails the start, and the error names the target") {
  for (const std::string name : {"etcd", "postgresql"}) {
    const auto refused = visit_once(name + "://127.0.0.1:1", nullptr);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message().find("link coppice::" + name) != std::string::npos);
  }
}

TEST_CASE("a cluster file may name an engine that this program does not include") {
  const std::string file =
      "[cluster]\nname = 'site'\n[[node]]\nname = 'alpha'\naddress = 'unix:/alpha'\n"
      "[tls]\ninsecure = true\n[store]\nurl = ";
  CHECK(coppice::parse_config(file + "'postgresql:///site'", "cluster.toml", ""));
  CHECK_FALSE(coppice::parse_config(file + "'postgress:///site'", "cluster.toml", ""));
}
