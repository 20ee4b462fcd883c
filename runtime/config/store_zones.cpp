// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/store_zones_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace coppice::detail {

namespace {

/// The addresses of the store's members, and the zones of their hosts.
class member_placement {
 public:
  explicit member_placement(const cluster_config& config) {
    for (const node_config& node : config.nodes) add_node(node);
    members_ = config.store.members;
    if (const auto url = parse_url(config.store.url); url && members_.empty())
      for (const url_host& each : url->hosts) members_.push_back(each.text());
  }

  const std::vector<std::string>& members() const noexcept { return members_; }

  std::size_t count_in(const std::string& zone) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        members_, [&](const std::string& member) { return zone_of(host_of(member)) == zone; }));
  }
  bool has_majority(const std::string& zone) const { return count_in(zone) > members_.size() / 2; }

  /// Moves as few members out of `zone` as end its majority. Each keeps its position in the list,
  /// which is its number. False: the other zones lack room, so some hosts are placeholders.
  bool spread(const std::string& zone) {
    bool is_complete = true;
    std::size_t kept = 0;
    for (std::string& member : members_) {
      if (zone_of(host_of(member)) != zone || ++kept <= members_.size() / 2) continue;
      const std::string port = member.substr(member.rfind(':') + 1);
      const std::optional<std::string> host = best_host();
      member = host ? free_address(*host, std::stoi(port)) : "<host>:" + port;
      is_complete = is_complete && host;
    }
    return is_complete;
  }

 private:
  /// Empty for an invalid address.
  static std::string host_of(const std::string& address) {
    const auto at = endpoint_of(address);
    if (!at) return {};
    return at->host.empty() ? "127.0.0.1" : at->host;  // a Unix socket is on this machine
  }

  void add_node(const node_config& node) {
    const std::string host = host_of(node.address);
    if (host.empty()) return;
    if (!node.zone.empty()) zones_by_host_[host].insert(node.zone);
    if (!node.is_optional()) required_hosts_.push_back(host);
    for (const std::string& address : {node.address, node.http, node.health})
      if (const auto at = endpoint_of(address)) node_ports_.emplace(at->host, at->port);
  }

  /// Empty: it is unknown.
  std::string zone_of(const std::string& host) const {
    const auto found = zones_by_host_.find(host);
    if (found == zones_by_host_.end() || found->second.size() > 1) return {};
    return *found->second.begin();
  }

  /// Of the hosts whose zone has room, that with the fewest members, and then with the fewest in
  /// its zone.
  std::optional<std::string> best_host() const {
    const auto load = [this](const std::string& host) {
      return std::pair{std::ranges::count(members_, host, host_of), count_in(zone_of(host))};
    };
    std::optional<std::string> best;
    for (const std::string& host : required_hosts_) {
      const std::string zone = zone_of(host);
      if (zone.empty() || count_in(zone) >= members_.size() / 2) continue;
      if (!best || load(host) < load(*best)) best = host;
    }
    return best;
  }

  /// A member also uses the port after its own.
  std::string free_address(const std::string& host, int port) const {
    auto taken = node_ports_;
    for (const std::string& member : members_)
      if (const auto at = endpoint_of(member))
        taken.insert({{at->host, at->port}, {at->host, at->port + 1}});
    while (taken.contains({host, port}) || taken.contains({host, port + 1})) ++port;
    const bool is_ipv6 = host.find(':') != std::string::npos;
    return (is_ipv6 ? '[' + host + ']' : host) + ':' + std::to_string(port);
  }

  std::vector<std::string> members_;
  std::map<std::string, std::set<std::string>> zones_by_host_;
  std::vector<std::string> required_hosts_;  ///< in the order of the cluster file
  std::set<std::pair<std::string, int>> node_ports_;
};

std::string as_members_line(const std::vector<std::string>& members) {
  std::string list;
  for (const std::string& member : members) list += (list.empty() ? "\"" : ", \"") + member + '"';
  return "members = [" + list + ']';
}

}  // namespace

std::string zone_majority_warning(const cluster_config& config) {
  std::set<std::string> zones;
  for (const node_config& node : config.nodes)
    if (!node.zone.empty()) zones.insert(node.zone);
  if (config.store.replicas <= 1 || zones.size() < 2) return {};

  member_placement placement{config};
  const auto zone = std::ranges::find_if(
      zones, [&placement](const std::string& each) { return placement.has_majority(each); });
  if (zone == zones.end()) return {};
  std::string text = "zone " + in_quotes(*zone) + " has " +
                     std::to_string(placement.count_in(*zone)) + " of the store's " +
                     std::to_string(placement.members().size()) +
                     " members, so losing that zone stops durable actors and singletons in all "
                     "zones. ";
  if (!placement.spread(*zone))
    text += "Avoiding that needs a host in a third zone, which need not run a node. ";
  return text +
         "If the store already exists, move one member at a time, as docs/operating/replicas.md "
         "describes. To spread the members, set in [store]: " +
         as_members_line(placement.members());
}

}  // namespace coppice::detail
