// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "eventually.hpp"
#include "ports.hpp"
#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::contains;

namespace {

struct rest {};
struct nap {
  static constexpr std::string_view name = "nap";
  int minutes = 0;
  using reply = done;
};
class sleeper : public actor<rest> {
 public:
  void on(const rest&) {}
};

using test_ports::free_address;

/// Nothing but what a cluster file makes of two nodes, `alpha` an admin, with all that they serve
/// behind TLS.
struct whole_nodes : tools::folder {
  whole_nodes() {
    REQUIRE(wire::create_authority(path + "/certs", "shop"));
    for (const char* name : {"alpha", "beta"})
      REQUIRE(wire::issue_certificate(path + "/certs", name));
    cluster = file("cluster.toml", R"(
[cluster]
name = "shop"
[tls]
ca = "certs/ca.crt"
certificate = "certs/{node}.crt"
key = "certs/{node}.key"
[[node]]
name = "alpha"
address = "unix:)" + path + R"(/alpha"
roles = ["admin"]
http_tls = true
http = ")" + free_address() + R"("
[[node]]
name = "beta"
address = "unix:)" + path + R"(/beta"
http_tls = true
http = ")" + free_address() + "\"\n");
    const auto config = std::make_shared<const cluster_config>(read_config(cluster).value());
    for (const char* name : {"alpha", "beta"}) {
      node_options o;
      o.name = "shop";
      o.config = config;
      o.node = name;
      o.workers = 2;
      o.log.level = log_level::off;
      nodes.push_back(std::make_unique<node>(o, [](children& c) { c.add<sleeper>("sleeper"); }));
      REQUIRE(nodes.back()->start());
    }
  }

  std::vector<std::unique_ptr<node>> nodes;
};

}  // namespace

TEST_CASE_FIXTURE(whole_nodes,
                  "a cluster behind TLS is looked at by its nodes and changed by an admin") {
  tools::said status;
  const auto until = std::chrono::steady_clock::now() + 20s;
  do status = tools::coppice({"status", cluster});
  while (!contains(status.out, "beta up") && std::chrono::steady_clock::now() < until);
  CHECK_MESSAGE(status.code == 0, status.err);
  CHECK(contains(status.out, "alpha up"));
  const auto tree = tools::coppice(as("beta", {"tree", "beta:/shop"}));
  CHECK_MESSAGE(tree.code == 0, tree.err);
  CHECK(contains(tree.out, "sleeper"));

  CHECK(tools::coppice(as("beta", {"kill", "alpha:/shop/sleeper"})).code == 1);
  CHECK(nodes[0]->metrics().restarts == 0);
  const auto killed = tools::coppice(as("alpha", {"kill", "beta:/shop/sleeper"}));
  CHECK_MESSAGE(killed.code == 0, killed.err);
  while (nodes[1]->metrics().restarts == 0 && std::chrono::steady_clock::now() < until)
    std::this_thread::yield();
  CHECK(nodes[1]->metrics().restarts == 1);

  // Who may is passed on to the node, whose program here is this test.
  CHECK(
      contains(tools::coppice(as("beta", {"stop", "alpha"})).err, "does not have the admin role"));
  CHECK(tools::coppice(as("alpha", {"stop", "beta"})).err ==
        "beta: this node's program does not support being stopped through the API\n");
}

TEST_CASE_FIXTURE(whole_nodes, "with TLS, a node of another cluster gets no request") {
  cluster_config blog = read_config(cluster).value();
  blog.cluster.name = "blog";
  CHECK_FALSE(command::answer_of(blog, blog.nodes[0], "/api/members"));
}

TEST_CASE_FIXTURE(whole_nodes, "config check warns of absent and unusable certificates") {
  const auto warnings = [this] {
    const auto got = tools::coppice({"config", "check", cluster});
    CHECK(got.code == 0);
    return got.err;
  };
  CHECK_FALSE(contains(warnings(), "certs/"));
  file("certs/beta.key", "no key");
  CHECK(contains(warnings(), "warning: node beta cannot use its TLS files"));
  std::filesystem::remove_all(path + "/certs");
  CHECK(contains(warnings(), "warning: tls.ca: " + path + "/certs/ca.crt cannot be read here"));
  CHECK(contains(warnings(), "/certs/alpha.crt and 1 more cannot be read here"));
}

TEST_CASE_FIXTURE(tools::folder, "coppice queue names the role that no running node has") {
  cluster = file("cluster.toml",
                 "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n[[node]]\n"
                 "name = 'alpha'\naddress = 'unix:" +
                     path + "/alpha'\nhttp = '" + free_address() +
                     "'\n[[node]]\nname = 'beta'\nroles = ['sleeper']\naddress = 'unix:" + path +
                     "/beta'\n");
  node_options options;
  options.config = std::make_shared<const cluster_config>(read_config(cluster).value());
  options.node = "alpha";
  options.workers = 2;
  options.log.level = log_level::off;
  node alpha{options, [](children& c) { c.queue({.id = "naps", .role = "sleeper"}, ref<nap>{}); }};
  REQUIRE(alpha.start());
  const auto got = tools::coppice({"queue", "--config", cluster});
  CHECK_MESSAGE(contains(got.out, "naps: no running node has its role 'sleeper'"), got.out,
                got.err);
}

TEST_CASE_FIXTURE(tools::folder, "a single node reports its groups' roles, and those it lacks") {
  cluster = file("cluster.toml",
                 "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n[[node]]\n"
                 "name = 'alpha'\nroles = ['data']\naddress = 'unix:" +
                     path + "/alpha'\nhttp = '" + free_address() + "'\n");
  node_options options;
  options.name = "shop";
  options.config = std::make_shared<const cluster_config>(read_config(cluster).value());
  options.node = "alpha";
  options.workers = 2;
  options.log.level = log_level::off;
  const children::builder add_beds = [](children& to) {
    to.subtree("floor", [](children& floor) {
      floor.replicas<sleeper>({.id = "beds", .role = "data"});
      floor.queue({.id = "naps", .role = "sleeper"}, ref<nap>{});
    });
  };
  supervisor_ref root;
  node alpha{options, [&](children& top) {
               root = top.self();
               top.supervise("main", add_beds);
             }};
  REQUIRE(alpha.start());
  const children::builder add_annex = [](children& to) {
    to.subtree("floor", [](children& floor) { floor.replicas<sleeper>({.id = "beds"}); });
  };
  REQUIRE(alpha.outside().ask(root, start_supervisor({.id = "annex"}, add_annex), 20s));

  const auto text = command::answer_of(*options.config, options.config->nodes[0], "/api/groups");
  const command::node_groups got = command::read_groups(text.value()).value();
  std::set<std::string> rows;
  for (const http::group_row& row : got.report.groups)
    rows.insert(row.path + " '" + row.role.value_or("?") + "'" + (row.is_hosted ? " hosted" : "") +
                (row.is_added_later ? " later" : ""));
  const std::set<std::string> expected{"/shop/annex/floor/beds '' hosted later",
                                       "/shop/main/floor/beds 'data' hosted"};
  CHECK_MESSAGE((rows == expected), text.value());

  // A single node does not list its keyed groups, such as a queue's partitions.
  tools::said status;
  CHECK(tools::eventually([&] {
    status = tools::coppice({"status", "--strict", "--config", cluster});
    return status.code == 1;
  }));
  CHECK_MESSAGE(contains(status.out, "role 'sleeper', which a host of the group /shop/main/floor/"),
                status.out);
}
