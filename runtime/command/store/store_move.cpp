// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_move_private.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/command/progress_line_private.hpp>
#include <coppice/runtime/command/store/clone_check_private.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/store/store_usage_private.hpp>
#include <coppice/runtime/command/store/store_users_private.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/shard_list_private.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ostream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace coppice::command {

namespace {

/// The URL is stored on the home, so it obeys the rules of the cluster file.
result<void> check_move_target(const store_config& config, const std::string& url) {
  if (const std::string wrong = detail::store_url.check(url); !wrong.empty())
    return error{errc::invalid, "--to " + wrong};
  const auto engine = store_engine(url);
  if (!engine) return engine.error();
  // Running nodes may lack another engine, and have taken their size limits from those they use.
  if (std::ranges::none_of(config.shards, [&](const std::string& shard) {
        return store_engine(shard).value_or(nullptr) == *engine;
      }))
    return error{errc::invalid, "no shard in [store] is on " + std::string{(*engine)->name} +
                                    "; to change the kind of server, back up and restore "
                                    "(docs/operating/shards.md)"};
  return {};
}

/// Whether the target of the shard's unfinished move reports a node. Warns of what it reports. A
/// target that does not answer is no obstacle, because that is a reason to cancel.
result<bool> is_move_target_in_use(const store::server_options& options, std::size_t shard) {
  store::engine_servers servers{options};
  const auto list = store::read_shard_list(servers, options.shards);
  if (!list) return list.error();
  if (shard >= list->shards.size() || list->shards[shard].target.empty()) return false;
  const auto found = ask_servers_for_users(options, {&list->shards[shard].target, 1});
  if (!found) options.warn("the target cannot be asked who uses it: " + sentence(found.error()));
  else if (!found->certain.empty())
    options.warn("the target is in use:" + list_findings(found->certain));
  else if (!found->possible.empty())
    options.warn("the target may be in use:" + list_findings(found->possible));
  return found && !found->certain.empty();
}

result<store::move_outcome> run_move(const cluster_config& config, const std::string& config_path,
                                     store::move_request request, progress_line& progress) {
  if (config.store.shards.size() < 2)
    return error{errc::invalid,
                 std::string{"the cluster file has no `shards` in [store]. "} + how_to_migrate};
  if (!request.target.empty())
    if (auto usable = check_move_target(config.store, request.target); !usable)
      return usable.error();
  const auto id = store_identity(config, config_path);
  if (!id) return id.error();
  const std::vector<node_row> users = ask_store_users(config, config_path);
  if (auto used = check_store_is_in_use(users, *id); !used) return used.error();
  // Nodes cannot follow a move that is recorded on a clone of the home.
  cluster_config home = config;
  home.store.shards.resize(1);
  if (auto current = check_is_no_stale_clone(home, users); !current) return current.error();
  for (const node_row& user : users)
    if (reaches_shard(user, request.shard))
      request.urls_in_use.push_back(user.shards[request.shard].name);
  // A node would keep writing to the copy that is given up.
  if (!request.urls_in_use.empty()) request.accepts_loss = false;
  auto options = local_store_servers(config);
  if (!options) return options.error();
  options->warn = [&](const std::string& text) { progress.warn(text); };
  if (request.accepts_loss) {
    const auto is_used = is_move_target_in_use(*options, request.shard);
    if (!is_used) return is_used.error();
    request.accepts_loss = !*is_used;
  }
  request.progress = [&](std::uint64_t records) {
    progress.show("copied " + std::to_string(records) + " records");
  };
  store::engine_servers servers{*options};
  return store::move_shard(servers, config.store.shards, request);
}

/// Describes a node that does not use the shard at `location`; an empty one matches any URL.
std::string node_left_behind(const std::vector<node_row>& users, std::size_t shard,
                             const std::string& location) {
  for (const node_row& user : users) {
    if (shard >= user.shards.size()) continue;
    const http::dependency_row& own = user.shards[shard];
    if (!reaches_shard(user, shard))
      return "node '" + user.name + "' does not reach it at " + own.name + ": " + own.reason;
    if (!location.empty() && own.name != location)
      return "node '" + user.name + "' uses it at " + own.name +
             ". If that is the same database, run `coppice restart` with the new URL. Otherwise "
             "the new one is a clone: put the old URL back, and move to an empty database";
  }
  return {};
}

/// The nodes may lack access to the target, and only they can tell a clone from the shard.
result<void> await_nodes(const cluster_config& config, const std::string& config_path,
                         std::size_t shard, const std::string& location) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds{100})) {
    std::string why = node_left_behind(ask_store_users(config, config_path), shard, location);
    if (why.empty()) return {};
    if (std::chrono::steady_clock::now() > deadline) return error{errc::failed, std::move(why)};
  }
}

}  // namespace

int move_store_shard(const cluster_config& config, const std::string& config_path,
                     store::move_request request, const terminal& to) {
  const std::size_t shard = request.shard;
  const std::string target = detail::redacted(request.target);
  progress_line progress{to.err};
  const auto done = run_move(config, config_path, std::move(request), progress);
  progress.clear();
  if (!done) {
    to.err << sentence(done.error()) << '\n';
    const errc code = done.error().code();
    return code == errc::invalid || code == errc::not_found ? exit_usage : exit_failed;
  }
  const std::string location = detail::redacted(done->to);
  if (const auto followed = await_nodes(config, config_path, shard, target); !followed) {
    to.err << "shard " << shard << " was found at " << location << ", but "
           << sentence(followed.error()) << "\nDelete no copy of it until this command succeeds.\n";
    return exit_failed;
  }
  to.out << "shard " << shard;
  if (!done->has_changed) to.out << " is at " << location << ", and no move is unfinished\n";
  else if (done->is_cancelled) to.out << " stays at " << location << ": the move is cancelled\n";
  else if (done->from == done->to) to.out << " has moved to " << location << '\n';
  else to.out << " has moved from " << detail::redacted(done->from) << " to " << location << '\n';
  if (done->to != config.store.shards[shard])
    to.out << "put that URL into `shards` of the cluster file, because a restore uses the file\n";
  return 0;
}

}  // namespace coppice::command
