// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/config.hpp>

#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/config/store_zones_private.hpp>
#include <coppice/runtime/config/text_private.hpp>

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

namespace coppice {

namespace {

using detail::endpoint;
using detail::endpoint_of;
using detail::in_quotes;

/// The number of nodes that a warning names; the others are only counted.
constexpr std::size_t most_named = 5;
/// A resolver that does not answer takes some seconds for each name.
constexpr std::chrono::seconds time_for_names{3};

std::vector<std::string> ask_system(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* answers = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &wanted, &answers) != 0) return {};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner{answers, ::freeaddrinfo};
  std::vector<std::string> found;
  for (const addrinfo* a = answers; a; a = a->ai_next) {
    std::array<char, NI_MAXHOST> number{};
    if (::getnameinfo(a->ai_addr, a->ai_addrlen, number.data(), number.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      found.emplace_back(number.data());
  }
  return found;
}

bool is_name(const endpoint& at) {
  return at.unix_path.empty() && at.host.find(':') == std::string::npos &&
         at.host.find_first_not_of("0123456789.") != std::string::npos;
}

/// The loopback address that a name resolves to; empty: it resolves to another address. A node
/// listens on the first address found.
std::string own_machine(const std::vector<std::string>& addresses) {
  if (addresses.empty()) return {};
  const endpoint first{.host = addresses.front(), .port = 0, .unix_path = {}};
  return first.loopback() ? first.host : std::string{};
}

/// `node alpha`, `nodes alpha, beta and 7 more`.
std::string nodes_of(const std::vector<std::string>& names) {
  std::vector<std::string> shown{
      names.begin(),
      names.begin() + static_cast<std::ptrdiff_t>(std::min(names.size(), most_named))};
  if (names.size() > most_named)
    shown.push_back(std::to_string(names.size() - most_named) + " more");
  return (names.size() == 1 ? "node " : "nodes ") + detail::listed(shown, "and");
}

}  // namespace

std::vector<std::string> config_warnings(const cluster_config& config, const host_lookup& look_up) {
  std::vector<std::string> out;
  if (std::string text = detail::zone_majority_warning(config); !text.empty())
    out.push_back(std::move(text));
  if (config.cluster.profile == cluster_profile::loopback || config.nodes.size() < 2) return out;
  std::vector<std::string> stay;
  std::map<std::string, std::vector<std::string>> by_name;
  std::string example;
  for (const node_config& node : config.nodes) {
    const auto at = endpoint_of(node.address);
    if (!at) continue;
    if (at->loopback() || at->wildcard()) {
      stay.push_back(node.name);
      if (example.empty()) example = node.address;
    } else if (is_name(*at) && node.listen.empty() && !node.is_optional()) {
      by_name[at->host].push_back(node.name);
    }
  }
  if (!stay.empty())
    out.push_back(nodes_of(stay) + ": other machines cannot reach " + in_quotes(example) +
                  "; expected an address on the network, or, if all nodes run on one machine, "
                  "profile = \"loopback\" in [cluster]");

  const auto until = std::chrono::steady_clock::now() + time_for_names;
  std::size_t not_asked = 0;
  for (const auto& [host, nodes] : by_name) {
    if (!look_up && std::chrono::steady_clock::now() >= until) {
      ++not_asked;
      continue;
    }
    const std::string number = own_machine(look_up ? look_up(host) : ask_system(host));
    if (number.empty()) continue;
    out.push_back(nodes_of(nodes) + ": the host " + in_quotes(host) + " is " + number +
                  " on this machine, according to /etc/hosts, so a node here accepts only local "
                  "connections; expected the address that other machines reach, or listen = "
                  "\"0.0.0.0:PORT\" beside this one");
  }
  if (not_asked > 0)
    out.push_back(detail::counted(not_asked, "host") +
                  " of the nodes' addresses could not be looked up in time: whether other machines "
                  "reach them was not checked");
  return out;
}

}  // namespace coppice
