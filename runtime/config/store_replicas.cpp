// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/store_replicas_private.hpp>

#include <coppice/runtime/config/formats.hpp>

#include <filesystem>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

namespace {

void refuse_store_key(reading& of, const char* key, const std::string& what) {
  of.wrong.add(of.nearest_place(key), key + what);
}

/// Members take turns on the nodes of a cluster on loopback, which may have fewer nodes.
std::vector<std::string> members_beside_nodes(reading& of) {
  const store_config& store = of.config.store;
  std::vector<std::string> hosts, members;
  bool is_loopback = true;
  for (const node_config& node : of.config.nodes) {
    const auto at = endpoint_of(node.address);
    if (!at) return {};
    if (node.is_optional()) continue;
    is_loopback = is_loopback && at->loopback();
    hosts.push_back(at->host.empty() ? "127.0.0.1"
                                     : node.address.substr(0, node.address.rfind(':')));
  }
  // Two members on one machine would fail together.
  if (std::set<std::string> seen; !is_loopback)
    std::erase_if(hosts, [&seen](const std::string& host) { return !seen.insert(host).second; });
  if (hosts.empty() || (!is_loopback && hosts.size() < store.replicas)) {
    refuse_store_key(of, "store.replicas",
                     " exceeds the number of hosts with a required node, " +
                         std::to_string(hosts.size()) +
                         "; expected more hosts, or the members' addresses in store.members");
    return {};
  }
  for (std::size_t i = 0; i < store.replicas; ++i)
    members.push_back(hosts[i % hosts.size()] + ':' + std::to_string(store.port + 2 * i));
  return members;
}

void check_member_ports(reading& of, const std::vector<std::string>& members) {
  const char* const key = of.config.store.members.empty() ? "store.port" : "store.members";
  std::set<std::pair<std::string, int>> taken;
  for (const node_config& node : of.config.nodes)
    for (const std::string& address : {node.address, node.http, node.health})
      if (const auto at = endpoint_of(address)) taken.emplace(at->host, at->port);
  for (const std::string& member : members) {
    const auto at = endpoint_of(member);
    if (!at || at->wildcard() || at->port == UINT16_MAX ||
        !taken.emplace(at->host, at->port).second || !taken.emplace(at->host, at->port + 1).second)
      return refuse_store_key(of, key,
                              " puts a member at " + member +
                                  "; expected one host, and a port and its successor that no node "
                                  "or other member uses");
  }
}

void complete_store_tls(reading& of) {
  store_config& store = of.config.store;
  const std::filesystem::path cluster_ca = of.config.tls.ca;
  if (store.ca.empty() && !cluster_ca.empty()) store.ca = cluster_ca.parent_path() / "store/ca.crt";
  if (store.ca.empty()) return;
  if (store.ca == cluster_ca)
    refuse_store_key(of, "store.ca",
                     " is tls.ca, so every reader's certificate would open the store; expected "
                     "the authority that `coppice cert store` makes");
  const std::filesystem::path folder = std::filesystem::path{store.ca}.parent_path();
  if (store.certificate.empty()) store.certificate = folder / "{node}.crt";
  if (store.key.empty()) store.key = folder / "{node}.key";
}

}  // namespace

void apply_store_replicas(reading& of, std::string_view folder) {
  store_config& store = of.config.store;
  if (of.bad("store.replicas") || of.bad("store.members")) return;
  if (store.replicas == 1) {
    if (!store.members.empty() || !store.directory.empty())
      refuse_store_key(of, store.members.empty() ? "store.directory" : "store.members",
                       " is given without store.replicas; expected replicas = 3 or 5");
    return;
  }
  if (store.replicas % 2 == 0)
    return refuse_store_key(
        of, "store.replicas",
        " is even, which survives no more failures than one fewer; expected 1, 3 or 5");
  if (!store.url.empty() || store.password.from != secret::source::none || !store.maintenance)
    return refuse_store_key(of, "store.replicas",
                            " is given with url, password or maintenance = false, which are for "
                            "servers that you run yourself; expected either, not both");
  if (!store.members.empty() && store.members.size() != store.replicas)
    return refuse_store_key(of, "store.members",
                            " has " + std::to_string(store.members.size()) +
                                " entries; expected as many as store.replicas");
  const auto members = store.members.empty() ? members_beside_nodes(of) : store.members;
  check_member_ports(of, members);
  for (const std::string& member : members)
    store.url += (store.url.empty() ? "etcd://" : ",") + member;
  if (store.directory.empty())
    store.directory = store.file.empty()
                          ? std::filesystem::path{folder} / (of.config.cluster.name + ".store")
                          : std::filesystem::path{store.file}.replace_extension(".store");
  complete_store_tls(of);
}

}  // namespace coppice::detail
