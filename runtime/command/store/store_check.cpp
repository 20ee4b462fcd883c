// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_check.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/command/store/clone_check_private.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/store/store_users_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/location_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <algorithm>
#include <filesystem>

namespace coppice::command {

namespace {

error store_changed(const std::string& in_file, const std::string& in_use) {
  return {errc::invalid, "the cluster file now names the store at " + in_file +
                             ", which is not the store that the running nodes use (" + in_use +
                             "). Restarting them would split the data over two stores. " +
                             how_to_migrate};
}

std::string store_location_in(const cluster_config& config, const std::string& config_path) {
  return config.store.url.empty() ? store_file(config, config_path)
                                  : detail::redacted(config.store.url);
}

/// An unchanged path names another file once a symbolic link in it has moved.
result<void> check_same_file(const cluster_config& config, const std::string& config_path,
                             const node_row& user) {
  const std::string& path = user.store_location;
  if (!config.store.url.empty() || user.store_identity.empty() || resolve_links(path) == path)
    return {};
  const auto id = store_identity(config, config_path);
  if (id ? store::fingerprint(*id) == user.store_identity : id.error().code() != errc::not_found)
    return {};
  return error{errc::invalid,
               "the store path " + path + " now leads to " + resolve_links(path) +
                   ", which is not the store that the running nodes use, so a restarted node could "
                   "not serve. Restore the link, and keep the store "
                   "outside the release directories with an absolute `file` in [store]"};
}

result<void> check_same_shards(const std::vector<std::string>& urls, const node_row& user) {
  const std::size_t wanted = std::max<std::size_t>(urls.size(), 1);
  const std::size_t in_use = std::max<std::size_t>(user.shards.size(), 1);
  if (wanted != in_use)
    return error{errc::invalid, "the cluster file changes the number of shards in [store] from " +
                                    std::to_string(in_use) + " to " + std::to_string(wanted) +
                                    ", which only a backup and a restore can do. " +
                                    how_to_migrate};
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const auto found = std::ranges::find(user.shards, urls[i], &http::dependency_row::name);
    if (found != user.shards.end() && user.shards[i].name != urls[i])
      return error{errc::invalid,
                   "the cluster file names " + found->name + " as shard " + std::to_string(i) +
                       ", but the running nodes use it as shard " +
                       std::to_string(found - user.shards.begin()) +
                       ". List `shards` in [store] in the order that `coppice status` shows"};
  }
  return {};
}

/// Looks for each shard whose URL differs from the one in use, as a starting node would. If this
/// machine cannot read the home, that is left to the first restarted node.
result<void> check_changed_shards(const cluster_config& config, const node_row& user) {
  const std::vector<std::string>& urls = config.store.shards;
  for (std::size_t i = 1; i < urls.size(); ++i) {
    if (!reaches_shard(user, i) || user.shards[i].name == detail::redacted(urls[i])) continue;
    const auto options = local_store_servers(config);
    if (!options) return {};
    store::engine_servers servers{*options};
    const auto list = store::read_shard_list(servers, urls);
    if (!list) return {};
    const std::string url = store::locate_shard(servers, {urls[0], urls[i]}, list->shards[i]);
    if (const auto found = store::check_shard(servers, url, list->shards[i]); !found)
      return error{found.error().code(), "the running nodes use " + user.shards[i].name +
                                             ", but a restarted node would not find " +
                                             sentence(store::at_shard(i, url, found.error()))};
  }
  return {};
}

}  // namespace

std::string data_argument(const cluster_config& config, const std::string& in_use) {
  if (config.nodes.size() != 1) return {};
  const node_config& node = config.nodes.front();
  const std::string joined = "--data=";
  std::filesystem::path file;
  for (std::size_t i = 0; i < node.arguments.size(); ++i)
    if (node.arguments[i].starts_with(joined)) file = node.arguments[i].substr(joined.size());
    else if (i > 0 && node.arguments[i - 1] == "--data") file = node.arguments[i];
  if (file.empty()) return {};
  if (node.directory.empty() && in_use.ends_with('/' + file.string())) return in_use;
  return node.directory / file;
}

result<void> check_store(cluster_config config, const std::string& config_path,
                         const std::vector<node_row>& nodes) {
  const auto first = [&nodes](const auto& matches) -> const node_row* {
    const auto found = std::find_if(nodes.begin(), nodes.end(), matches);
    return found == nodes.end() ? nullptr : &*found;
  };
  const auto reaches = [](const node_row& r) {
    return r.store_state == "available" || r.store_state == "full";
  };
  const auto has_used = [](const node_row& r) {
    return r.store_state == "unreachable" && !r.store_identity.empty();
  };
  const node_row* user = first(reaches);
  if (!user) user = first(has_used);
  if (!user) return {};
  if (auto same = check_same_shards(config.store.shards, *user); !same) return same;
  if (auto found = check_changed_shards(config, *user); !found) return found;
  if (auto current = check_is_no_stale_clone(config, nodes); !current) return current;
  if (std::string file = data_argument(config, user->store_location); !file.empty())
    config.store.file = std::move(file);
  const std::string wanted = store_location_in(config, config_path);
  // Files on another machine cannot be compared. `rolling` checks the store after the restart.
  const bool remote_files = config.store.url.empty() && user->store_location.starts_with('/') &&
                            std::none_of(config.nodes.begin(), config.nodes.end(), is_here);
  // Two URLs can be equal once they are redacted.
  const bool unchanged = remote_files || (user->store_location == wanted &&
                                          (config.store.url.empty() || config.store.url == wanted));
  // This machine may lack the store's credentials, so it connects only if it has to.
  if (reaches(*user) && unchanged)
    return remote_files ? result<void>{} : check_same_file(config, config_path, *user);
  const auto id = store_identity(config, config_path);
  if (id && !user->store_identity.empty() && store::fingerprint(*id) == user->store_identity)
    return {};
  if (unchanged)
    return error{errc::unreachable,
                 "no node reaches the store, so a restarted node would not become ready: " +
                     user->store_reason};
  if (id || id.error().code() == errc::not_found)
    return store_changed(wanted, user->store_location);
  return error{errc::unreachable, "the running nodes use the store at " + user->store_location +
                                      ", and the file now names " + wanted +
                                      ", which cannot be compared with it: " +
                                      sentence(id.error()) + ". " + how_to_migrate};
}

result<void> check_store_has_space(const cluster_config& config,
                                   const std::vector<node_row>& nodes) {
  if (config.store.url.empty()) return {};  // a full store file admits a starting node
  for (const node_row& node : nodes)
    if (node.store_state == "full")
      return error{errc::failed, "the store is full, so a restarted node would not become ready: " +
                                     node.store_reason +
                                     ". Free some space first, or confirm with --yes"};
  for (const node_row& node : nodes)
    for (std::size_t i = 0; i < node.shards.size(); ++i)
      if (node.shards[i].state == "full")
        return error{errc::failed,
                     store::shard_name(i) + " is full, so a restarted node could not use it: " +
                         node.shards[i].reason + ". Free some space first, or confirm with --yes"};
  return {};
}

}  // namespace coppice::command
