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

/// A node for each letter of `zones`, on the hosts 127.0.0.1, 127.0.0.2 and so on. `-` is a node
/// without a zone.
std::string file_with_zones(std::string_view zones, const std::string& store) {
  std::string text =
      "[cluster]\nname = 'shop'\nprofile = 'loopback'\n[tls]\ninsecure = true\n[store]\n" + store;
  for (std::size_t i = 0; i < zones.size(); ++i) {
    const std::string n = std::to_string(i + 1);
    text += "\n[[node]]\nname = 'n" + n + "'\naddress = '127.0.0." + n + ":7101'\n";
    if (zones[i] != '-') text += std::string{"zone = '"} + zones[i] + "'\n";
  }
  return text;
}

std::string only_warning(const cluster_config& config) {
  const std::vector<std::string> all = config_warnings(config, on_willow);
  REQUIRE(all.size() <= 1);
  return all.empty() ? "" : all.front();
}

std::string zone_warning(std::string_view zones, const std::string& store = "replicas = 3") {
  return only_warning(tools::parse(file_with_zones(zones, store)).value());
}

std::string members_line(const std::string& warning) {
  return warning.substr(std::min(warning.rfind("members = ["), warning.size()));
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

TEST_CASE("a zone with a majority of the store's members is warned of, also on loopback") {
  CHECK(zone_warning("aabbcc") ==
        "zone \"a\" has 2 of the store's 3 members, so losing that zone stops durable actors and "
        "singletons in all zones. If the store already exists, move one member at a time, as "
        "docs/operating/replicas.md describes. To spread the members, set in [store]: "
        "members = [\"127.0.0.1:7379\", \"127.0.0.5:7381\", \"127.0.0.3:7383\"]");
  CHECK(
      zone_warning("abcb", "replicas = 3\nmembers = ['127.0.0.1:1', '127.0.0.2:1', '127.0.0.4:1']")
          .starts_with("zone \"b\" has 2 of"));
}

TEST_CASE("the suggested members are valid, and end the warning about zones") {
  const std::string same_ports =
      "replicas = 5\nmembers = ['127.0.0.1:1', '127.0.0.2:1', '127.0.0.3:1', '127.0.0.4:1', "
      "'127.0.0.5:1']";
  for (const auto& [zones, store] :
       {std::pair<std::string, std::string>{"aaabbbccc", "replicas = 3"},
        {"aaabbbccc", "replicas = 5"},
        {"aa-bc", "replicas = 3"},
        {"aaaaabc", same_ports}}) {
    const std::string line = members_line(zone_warning(zones, store));
    CAPTURE(line);
    REQUIRE_FALSE(line.empty());
    CHECK(zone_warning(zones, store.substr(0, store.find('\n')) + '\n' + line).empty());
  }
}

TEST_CASE("a member is moved to a host without a member, and not to an optional node") {
  CHECK(members_line(zone_warning("aaaabbc", "replicas = 5")) ==
        R"(members = ["127.0.0.1:7379", "127.0.0.2:7381", "127.0.0.7:7383", "127.0.0.6:7385", )"
        R"("127.0.0.5:7387"])");
  cluster_config config = tools::parse(file_with_zones("aabcc", "replicas = 3")).value();
  config.nodes[3].count = {.min = 0, .max = 1};
  config.nodes[4].address = "[fd00::5]:7381";
  CHECK(members_line(only_warning(config)) ==
        R"(members = ["127.0.0.1:7379", "[fd00::5]:7382", "127.0.0.3:7383"])");
}

TEST_CASE("with two zones, the warning asks for a member in a third") {
  const std::string warning = zone_warning("aaabbb");
  CHECK(warning.find("needs a host in a third zone") != std::string::npos);
  CHECK(members_line(warning) ==
        R"(members = ["127.0.0.1:7379", "127.0.0.4:7381", "<host>:7383"])");
  CHECK(zone_warning("aaabbb", "replicas = 3\nmembers = ['127.0.0.1:1', '127.0.0.4:1', 'oak:1']")
            .empty());
}

TEST_CASE("zones are not warned of unless one is known to have a majority, and there is another") {
  for (const char* const zones : {"abcabc", "aaa", "aa-", "---", "--abc"})
    CHECK_MESSAGE(zone_warning(zones).empty(), zones);
  CHECK(zone_warning("aabbcc", "replicas = 5").empty());
  CHECK(zone_warning("aabbcc", "").empty());
  CHECK(zone_warning("aabbcc", "url = 'etcd://127.0.0.1:2379'").empty());

  cluster_config one_host = tools::parse(file_with_zones("aab", "replicas = 3")).value();
  one_host.nodes[2].address = "127.0.0.2:7102";  // that host now has nodes of two zones
  CHECK(only_warning(one_host).empty());
}
