// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/clone_check_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/store/store_users_private.hpp>
#include <coppice/runtime/store/commit_marker_private.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/number_list_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/shard_list_private.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

namespace coppice::command {

namespace {

struct commit_witness {
  std::string node, location;
  std::uint64_t commits = 0;
  std::string writer, home_identity;
  bool is_connected = false;
};

/// The nodes that have committed to this shard under another URL, the connected ones first.
std::vector<commit_witness> witnesses_of(const std::vector<node_row>& nodes, std::size_t shard,
                                         const std::string& url) {
  std::vector<commit_witness> all;
  for (const node_row& node : nodes) {
    if (shard > 0 && shard >= node.shards.size()) continue;
    const std::string& location = shard == 0 ? node.store_location : node.shards[shard].name;
    const std::uint64_t commits = shard == 0 ? node.store_commits : node.shards[shard].commits;
    const std::string& writer = shard == 0 ? node.store_writer : node.shards[shard].writer;
    if (commits > 0 && location != detail::redacted(url))
      all.push_back({node.name, location, commits, writer, node.store_identity,
                     shard == 0 ? reaches_home(node) : reaches_shard(node, shard)});
  }
  std::stable_partition(all.begin(), all.end(), std::mem_fn(&commit_witness::is_connected));
  return all;
}

/// Null: the database has the commits of all witnesses, or is evidently not the shard.
result<const commit_witness*> find_missing_commits(store::shard_servers& servers,
                                                   const std::vector<std::string>& urls,
                                                   std::size_t shard,
                                                   const std::vector<commit_witness>& witnesses) {
  constexpr const commit_witness* none = nullptr;
  const auto home = servers.inspect(urls.front());
  if (!home || store::fingerprint(home->id) != witnesses.front().home_identity) return none;
  std::string id = home->id;
  if (shard > 0) {
    const auto list = store::list_in(*home, urls.size());
    if (!list || !store::check_shard(servers, urls[shard], list->shards[shard])) return none;
    id = list->shards[shard].id;
  }
  const auto records = servers.open(urls[shard], id);
  if (!records) return records.error();
  for (const commit_witness& each : witnesses) {
    store::rewind_detector counter{each.node, 1};
    const auto marker = store::read_commit_marker(**records, counter);
    if (!marker) return marker.error();
    const auto [number, writer] = store::parse_numbers<2>(marker->value);
    if (number < each.commits) return &each;
    // Another cluster with the same node names has run on the clone, and has counted further.
    if (number > each.commits && std::to_string(writer) != each.writer) return &each;
  }
  return none;
}

}  // namespace

result<void> check_is_no_stale_clone(const cluster_config& config,
                                     const std::vector<node_row>& nodes,
                                     const std::function<void(const std::string&)>& warn) {
  if (config.store.url.empty()) return {};
  const std::vector<std::string> urls =
      config.store.shards.empty() ? std::vector{config.store.url} : config.store.shards;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const std::vector<commit_witness> witnesses = witnesses_of(nodes, i, urls[i]);
    if (witnesses.empty()) continue;
    const auto options = local_store_servers(config);
    if (!options) return {};
    store::engine_servers servers{*options};
    const auto ahead = find_missing_commits(servers, urls, i, witnesses);
    if (!ahead && warn)
      warn(detail::redacted(urls[i]) + " was not compared with " + witnesses.front().location +
           ", which the nodes use: " + sentence(ahead.error()));
    if (!ahead || !*ahead) continue;
    const std::string loss =
        " lacks commits that node '" + (*ahead)->node + "' has made at " + (*ahead)->location;
    if ((*ahead)->is_connected)
      return error{errc::invalid, detail::redacted(urls[i]) + " is an outdated clone: it" + loss +
                                      "; put that URL into [store] of the cluster file"};
    // After a failover, a standby that has lagged is all that is left.
    if (warn) warn(detail::redacted(urls[i]) + loss + ", which that node no longer reaches");
  }
  return {};
}

}  // namespace coppice::command
