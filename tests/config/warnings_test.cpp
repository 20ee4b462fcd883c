// SPDX-License-Identifier: BSD-3-Clause
#include "tools.hpp"

#include <doctest/doctest.h>

using namespace coppice;

namespace {

cluster_config nodes_at(const std::vector<std::string>& addresses) {
  cluster_config config;
  for (const std::string& address : addresses)
    config.nodes.push_back(
        {.name = "n" + std::to_string(config.nodes.size() + 1), .address = address});
  return config;
}

/// As on a Debian machine called `willow`.
std::vector<std::string> on_willow(const std::string& host) {
  if (host == "willow") return {"127.0.1.1"};
  if (host == "oak") return {"10.0.0.2"};
  if (host == "both") return {"10.0.0.3", "::1"};
  return {};
}

}  // namespace

TEST_CASE("addresses that other machines cannot reach are warned of") {
  CHECK(
      config_warnings(nodes_at({"127.0.0.1:7101", "localhost:7102", "[::1]:7103"}), on_willow) ==
      std::vector<std::string>{
          "nodes n1, n2 and n3: other machines cannot reach \"127.0.0.1:7101\"; expected an "
          "address on the network, or, if all nodes run on one machine, profile = \"loopback\" in "
          "[cluster]"});
  CHECK(config_warnings(nodes_at({"10.0.0.1:7101", "0.0.0.0:7102"}), on_willow)
            .at(0)
            .starts_with("node n2: other machines cannot reach \"0.0.0.0:7102\""));
  const auto many = config_warnings(nodes_at(std::vector<std::string>(200, "127.0.0.1:1")));
  REQUIRE(many.size() == 1);
  CHECK(many[0].starts_with("nodes n1, n2, n3, n4, n5 and 195 more: "));
}

TEST_CASE("a host name that leads to its own machine is warned of, unless the node says listen") {
  cluster_config config = nodes_at({"Willow:7101", "oak:7101", "both:7101", "unknown:7101"});
  CHECK(
      config_warnings(config, on_willow) ==
      std::vector<std::string>{
          "node n1: the host \"willow\" is 127.0.1.1 on this machine, according to /etc/hosts, so "
          "a node here accepts only local connections; expected the address that other machines "
          "reach, or listen = \"0.0.0.0:PORT\" beside this one"});
  config.nodes[0].listen = "0.0.0.0:7101";
  CHECK(config_warnings(config, on_willow).empty());
}

TEST_CASE("a cluster on one machine, and a node alone, are not warned") {
  cluster_config config = nodes_at({"127.0.0.1:7101", "willow:7102"});
  config.cluster.profile = cluster_profile::loopback;
  CHECK(config_warnings(config, on_willow).empty());
  CHECK(config_warnings(nodes_at({"127.0.0.1:7101"}), on_willow).empty());
}

TEST_CASE("without a look-up of one's own the system is asked for names") {
  // A spelling of 127.0.0.1 that every resolver knows without asking anybody.
  const auto found = config_warnings(nodes_at({"10.0.0.1:7101", "0x7f000001:7102"}));
  REQUIRE(found.size() == 1);
  CHECK(found[0].starts_with("node n2: the host \"0x7f000001\" is 127.0.0.1 on this machine"));
}
