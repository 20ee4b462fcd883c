// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/storage/node_shards_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/runtime/store/shards/router_private.hpp>

#include <utility>

namespace coppice {

store::health::logger log_of_shard(store::health::logger log, std::size_t shard) {
  return [log = std::move(log), shard](bool warning, const std::string& text) {
    log(warning, "shard " + std::to_string(shard) + ": " + text);
  };
}

node_shards::node_shards(store::server_options servers, detail::engine_list engines,
                         std::shared_ptr<store::health> of_home, store::health::logger log)
    : servers_(std::move(servers)),
      engines_(engines),
      log_(std::move(log)),
      directory_(servers_.shards),
      health_{std::move(of_home)} {
  // With a callback, a shard does not admit itself when it connects.
  for (std::size_t i = 1; i < servers_.shards.size(); ++i)
    health_.push_back(std::make_shared<store::health>(log_of_shard(log_, i), [] {}));
}

store::address node_shards::start(coppice::system& actors) {
  for (std::size_t i = 0; i < health_.size(); ++i)
    if (const auto engine = store_engine(servers_.shards[i], engines_); !engine)
      throw bad_result{store::at_shard(i, servers_.shards[i], engine.error())};
  std::vector<store::address> engines;
  engines.reserve(health_.size());
  for (std::size_t i = 0; i < health_.size(); ++i) engines.push_back(start_engine(actors, i));
  const auto shards =
      store::start_routers(actors, std::move(engines), [all = health_](std::size_t i) {
        return all[i]->current().state != store::availability::available;
      });
  detail::core& home = detail::core_of(actors);
  detail::durable_registry::of(home).use_shards(home, shards);
  return shards->whole;
}

store::address node_shards::start_engine(coppice::system& actors, std::size_t shard) {
  const store::health::logger log = log_of_shard(log_, shard);
  store::server_options options = servers_;
  options.warn = [log](const std::string& text) { log(true, text); };
  const auto servers = std::make_shared<store::engine_servers>(std::move(options), engines_);
  const store::batcher::opener open =
      [self = shared_from_this(), servers, shard, log, logged = std::string{}](
          const std::stop_token& stop) mutable -> result<std::unique_ptr<store::database>> {
    if (shard != store::home_shard && !self->await_admission(stop))
      return error{errc::unreachable, "the home (shard 0) has not admitted this node yet"};
    servers->stop(stop);
    auto opened = self->directory_.open(*servers, shard);
    const std::string location = self->directory_.location(shard);
    if (!opened || std::exchange(logged, location) == location) return opened;
    log(false, "durable actors keep their state at " + location);
    if (location != detail::redacted(self->servers_.shards[shard]))
      log(true, "it has moved; put " + location + " into `shards` of the cluster file");
    return opened;
  };
  return actors.spawn<store::batcher>({.id = "coppice.store." + std::to_string(shard),
                                       .capacity = detail::lane::max_capacity,
                                       .own_thread = true},
                                      open, health_[shard]);
}

/// Waits, so that the backoff between connection attempts does not delay a normal start.
bool node_shards::await_admission(const std::stop_token& stop) {
  std::unique_lock lock{mutex_};
  return admitted_.wait_for(lock, stop, 2 * store::probe_interval,
                            [this] { return health_.back()->is_admitted(); });
}

void node_shards::admit(bool admitted) {
  const std::lock_guard lock{mutex_};
  for (const auto& shard : health_) shard->admit(admitted);
  admitted_.notify_all();
}

std::vector<node_store::shard_view> node_shards::views() const {
  std::vector<node_store::shard_view> all;
  all.reserve(health_.size());
  for (std::size_t i = 0; i < health_.size(); ++i)
    all.push_back({directory_.location(i), health_[i]});
  return all;
}

}  // namespace coppice
