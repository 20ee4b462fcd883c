// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store_check.hpp>

#include <coppice/runtime/command/store_access_private.hpp>
#include <coppice/runtime/config/url_private.hpp>
#include <coppice/runtime/node/node_store_private.hpp>
#include <coppice/runtime/store/socket_private.hpp>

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

/// Older nodes do not name their store. One case is still evident: the default file is being
/// served.
result<void> check_older_nodes(cluster_config config, const std::string& config_path,
                               const std::string& wanted) {
  config.store = {};
  const std::string usual = store_file(config, config_path);
  std::error_code failed;
  if (!std::filesystem::exists(usual, failed) || std::filesystem::equivalent(usual, wanted, failed))
    return {};
  if (store::message_line{store::dial(store::socket_of(usual))}.is_open())
    return store_changed(wanted, usual);
  return {};
}

}  // namespace

result<void> check_store(const cluster_config& config, const std::string& config_path,
                         const std::vector<node_row>& nodes) {
  const std::string wanted = config.store.url.empty() ? store_file(config, config_path)
                                                      : detail::redacted(config.store.url);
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
  if (!user) {
    const auto is_older = [](const node_row& r) {
      return r.trouble.empty() && r.store_state.empty();
    };
    return first(is_older) ? check_older_nodes(config, config_path, wanted) : result<void>{};
  }
  // This machine may lack the store's credentials, so it connects only if it has to.
  if (reaches(*user) && user->store_location == wanted) return {};
  const auto id = store_identity(config, config_path);
  if (id && !user->store_identity.empty() && store::fingerprint(*id) == user->store_identity)
    return {};
  if (user->store_location == wanted)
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

}  // namespace coppice::command
