// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_users_private.hpp>

#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/store/health_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::command {

namespace {

bool is_reached(const std::string& state) { return state == "available" || state == "full"; }

}  // namespace

std::vector<node_row> ask_store_users(const cluster_config& config,
                                      const std::string& config_path) {
  cluster_survey survey = up_client{config, config_path}.survey();
  std::vector<node_row> users;
  for (std::size_t i = 0; i < survey.rows.size(); ++i)
    if (node_row& row = survey.rows[i];
        survey.settings[i].cluster == config.cluster.name && !row.store_identity.empty())
      users.push_back(std::move(row));
  return users;
}

result<void> check_store_is_in_use(const std::vector<node_row>& users, const std::string& id) {
  const auto has_store = [&id](const node_row& row) {
    return is_reached(row.store_state) && row.store_identity == store::fingerprint(id);
  };
  const auto user = std::ranges::find_if(users, is_reached, &node_row::store_state);
  if (user == users.end() || std::ranges::any_of(users, has_store)) return {};
  return error{errc::invalid,
               "the cluster file names another store than the one that node '" + user->name +
                   "' uses (" + user->store_location +
                   "); run the command with the cluster file that the nodes were started with"};
}

bool reaches_home(const node_row& user) { return is_reached(user.store_state); }

bool reaches_shard(const node_row& user, std::size_t shard) {
  return shard < user.shards.size() && is_reached(user.shards[shard].state);
}

}  // namespace coppice::command
