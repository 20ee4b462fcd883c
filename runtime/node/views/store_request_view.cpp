// SPDX-License-Identifier: BSD-3-Clause
// The admin API's reads of the store. Each needs only the shards that it concerns, and its error
// names those that are down.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/store/shards/merged_read_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace coppice {

namespace {

constexpr std::chrono::seconds store_read_timeout{4};  // other API requests wait meanwhile

}  // namespace

std::size_t api_view::shard_count() const {
  return std::max<std::size_t>(of_.store->shards().size(), 1);
}

std::size_t api_view::shard_of_actor(const std::string& group, const std::string& key) const {
  return store::shard_of_record(detail::actor_record_key(group, key), shard_count());
}

std::uint32_t api_view::silent_shards() const {
  if (shard_count() == 1) return 0;
  return detail::durable_registry::of(detail::core_of(*of_.home)).sharded->silent();
}

result<void> api_view::check_shards_answer(std::uint32_t shards) const {
  const std::vector<node_store::shard_view> all = of_.store->shards();
  if (all.empty() || !of_.store->why_not_ready().empty()) return check_store_answers();
  for (std::size_t i = 0; i < all.size(); ++i) {
    const store::outage::view now = all[i].health->current();
    if ((shards >> i & 1) != 0 && now.state == store::availability::unreachable)
      return error{errc::later, "shard " + std::to_string(i) + " of the store, at " +
                                    all[i].location + ", is unreachable: " + now.reason};
  }
  return {};
}

result<store::record> api_view::read_store(store::look question) {
  const std::size_t count = shard_count();
  const store::merged_read parts{question, count};
  std::uint32_t needed = 0;
  for (std::size_t i = 0; i < count; ++i)
    if (parts.question(i)) needed |= 1U << i;
  if (const auto usable = check_shards_answer(needed); !usable) return usable.error();
  const auto engine = of_.store->engine();
  auto found = outside{*of_.home}.ask(engine, std::move(question), store_read_timeout);
  if (!found) return detail::naming_silent_shards(found.error(), silent_shards() & needed);
  return found;
}

result<store::record> api_view::read_shard(std::size_t shard, store::look question) {
  if (shard_count() == 1) return read_store(std::move(question));
  if (const auto usable = check_shards_answer(1U << shard); !usable) return usable.error();
  const auto& shards = detail::durable_registry::of(detail::core_of(*of_.home)).sharded;
  auto found =
      outside{*of_.home}.ask(shards->each.at(shard), std::move(question), store_read_timeout);
  if (!found) return detail::naming_silent_shards(found.error(), 1U << shard);
  return found;
}

}  // namespace coppice
