// SPDX-License-Identifier: BSD-3-Clause
// The deployment check when a node's catalog does not arrive. tests/examples/deployments.py tests
// the other cases on real nodes.
#include <coppice/runtime/command/deploy/build_check_private.hpp>
#include <coppice/runtime/http/http.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include "tools.hpp"

namespace {

namespace command = coppice::command;
namespace detail = coppice::detail;
namespace http = coppice::http;

/// The admin API of a node whose build stores one integer for each locker.
class locker_node {
 public:
  locker_node(std::string name, bool has_catalog)
      : name_(std::move(name)), has_catalog_(has_catalog) {
    REQUIRE(api_.start());
  }

  std::string table() const {
    return "[[node]]\nname = '" + name_ + "'\naddress = 'unix:/" + name_ + "'\nhttp = '" +
           api_.address() + "'\n";
  }
  /// Lets the catalog show that another build has stored a text for a locker.
  void find_text_in_store() { has_stored_text_ = true; }

 private:
  http::response respond(const http::request& request) const {
    if (request.path == "/health/identity") return {.body = R"({"cluster":"shop"})"};
    if (request.path == "/api/members") return {.body = members()};
    if (request.path != "/api/catalog" || !has_catalog_) return http::refusal(503, "busy");
    const detail::catalog_entry integer{.id = "lockers", .shape = "{i}"};
    detail::catalog_report report{
        .build = {.types = {{.written = integer, .readable_shape = integer.shape}}},
        .stored = {.entries = {integer}, .is_complete = true}};
    if (has_stored_text_) report.stored.entries.push_back({.id = "lockers", .shape = "{s}"});
    return {.body = detail::encode_report(report)};
  }
  std::string members() const {
    return R"({"node":")" + name_ + R"(","protocol":)" + std::to_string(detail::protocol_version) +
           R"(,"ready":true,"reasons":[],"incarnation":"1","up_ms":1,"actors":1,"restarts":0,)"
           R"("dead_letters":0,"cluster":"shop","members":[],)"
           R"("store":{"location":"shop.db","state":"available","reason":""}})";
  }

  const std::string name_;
  const bool has_catalog_;
  std::atomic<bool> has_stored_text_{false};
  http::server api_{{}, [this](const http::request& request) { return respond(request); }};
};

}  // namespace

TEST_CASE_FIXTURE(tools::folder, "the rollback of a node without a catalog is judged by a peer's") {
  const locker_node alpha{"alpha", false};
  locker_node beta{"beta", true};
  cluster = file("cluster.toml", "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n" +
                                     alpha.table() + beta.table());
  const auto config = coppice::read_config(cluster);
  REQUIRE(config);
  const command::up_client up{*config, cluster};
  std::ostringstream output;
  const command::build_check check{*config, up, cluster, up.survey().rows, {}, {&output}};

  check.print({output, output}, false);
  CHECK_MESSAGE(output.str().starts_with("not checked: the build that runs on alpha: "),
                output.str());
  CHECK(check.rollback_obstacles({"alpha"}).empty());

  beta.find_text_in_store();
  const std::set<std::string> obstacles = check.rollback_obstacles({"alpha"});
  REQUIRE(obstacles.size() == 1);
  CHECK_MESSAGE(obstacles.begin()->starts_with("the state of 'lockers'"), *obstacles.begin());
  CHECK(obstacles == check.rollback_obstacles({"beta"}));
}
