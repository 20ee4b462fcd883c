// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_owner.hpp>

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/load/load_hosts.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <algorithm>
#include <future>
#include <utility>

namespace coppice::command::load {

result<void> check_owner(const cluster_config& config, const std::vector<std::string>& urls) {
  std::vector<std::pair<std::string, std::shared_future<result<http::response>>>> answers;
  for (const node_config& node : config.nodes) {
    auto call = reach(config, node, "/health/live");
    if (!call) continue;
    const auto at = coppice::detail::endpoint_of(call->address);
    if (!at) continue;
    const std::string& host = at->host;
    if (std::ranges::none_of(urls, [&host](const auto& url) { return has_host(url, host); }))
      continue;
    call->deadline = std::chrono::seconds{2};
    answers.emplace_back(host, std::async(std::launch::async, &node_call::get, std::move(*call)));
  }
  for (const std::string& url : urls) {
    std::string objection;
    bool has_own_node = false;
    for (const auto& [host, answer] : answers) {
      if (!has_host(url, host)) continue;
      const result<http::response>& got = answer.get();
      has_own_node = has_own_node || (got && got->status == 200);
      if (!got && is_other_cluster(got.error()))
        objection = sentence(got.error()) + ". To send the requests anyway, add --allow " + host;
    }
    if (!has_own_node && !objection.empty()) return error{errc::invalid, objection};
  }
  return {};
}

}  // namespace coppice::command::load
