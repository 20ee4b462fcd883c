// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store_move_private.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/command/progress_line_private.hpp>
#include <coppice/runtime/command/store_access_private.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/node/node_store_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>

#include <algorithm>
#include <cstdint>
#include <ostream>
#include <string>
#include <utility>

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

result<store::move_outcome> run_move(const cluster_config& config, store::move_request request,
                                     progress_line& progress) {
  if (config.store.shards.size() < 2)
    return error{errc::invalid,
                 std::string{"the cluster file has no `shards` in [store]. "} + how_to_migrate};
  if (!request.target.empty())
    if (auto usable = check_move_target(config.store, request.target); !usable)
      return usable.error();
  auto options = local_store_servers(config);
  if (!options) return options.error();
  options->warn = [&](const std::string& text) { progress.warn(text); };
  request.progress = [&](std::uint64_t records) {
    progress.show("copied " + std::to_string(records) + " records");
  };
  store::engine_servers servers{*options};
  return store::move_shard(servers, config.store.shards, request);
}

}  // namespace

int move_store_shard(const cluster_config& config, store::move_request request,
                     const terminal& to) {
  const std::size_t shard = request.shard;
  progress_line progress{to.err};
  const auto done = run_move(config, std::move(request), progress);
  progress.clear();
  if (!done) {
    to.err << sentence(done.error()) << '\n';
    const errc code = done.error().code();
    return code == errc::invalid || code == errc::not_found ? exit_usage : exit_failed;
  }
  const std::string location = detail::redacted(done->to);
  to.out << "shard " << shard;
  if (!done->has_changed) to.out << " is at " << location << ", and no move is unfinished\n";
  else if (done->from == done->to)
    to.out << " stays at " << location << ": the move is cancelled\n";
  else to.out << " has moved from " << detail::redacted(done->from) << " to " << location << '\n';
  if (done->to != config.store.shards[shard])
    to.out << "put that URL into `shards` of the cluster file, because a restore uses the file\n";
  return 0;
}

}  // namespace coppice::command
