// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/store_monitor.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/store/health_private.hpp>

#include <chrono>
#include <string>

namespace coppice {

store_monitor::store_monitor(std::optional<std::size_t> shard) {
  const detail::durable_registry& registry = detail::durable_registry::of(cell_->home());
  if (!registry.is_shard_down)
    throw bad_result{error{
        errc::invalid,
        "this actor system has no store to monitor: run it in a node, or connect a memory_store",
        path()}};
  const std::size_t count = registry.shards().size();
  if (shard && *shard >= count)
    throw bad_result{error{errc::invalid,
                           "the store has no shard " + std::to_string(*shard) +
                               ": pass a number below " + std::to_string(count) +
                               ", or none to monitor all shards",
                           path()}};
  for (std::size_t i = 0; i < count; ++i) {
    if (shard && *shard != i) continue;
    const std::string name = count > 1 ? store::shard_name(i) : "the store";
    signals_.try_emplace(
        i, cell_->home().health,
        detail::health_signal::description{path(), "finds " + name + " unreachable or full"});
  }
}

void store_monitor::started() { send_every(std::chrono::milliseconds{100}, detail::poll_shards{}); }

void store_monitor::on(const detail::poll_shards&) {
  const detail::durable_registry& registry = detail::durable_registry::of(cell_->home());
  for (auto& [shard, signal] : signals_)
    if (registry.is_shard_down(shard)) signal.raise();
    else signal.clear();
}

}  // namespace coppice
