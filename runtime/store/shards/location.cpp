// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/location_private.hpp>

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace coppice::store {

namespace {

std::uint64_t hash_of_address(const shard_address& at) {
  return detail::route_hash(at.home_url + '\n' + at.url);
}

bool is_former_address(const shard_entry& shard, const shard_address& at) {
  return std::ranges::count(shard.former_addresses, hash_of_address(at)) != 0;
}

std::optional<shard_label> label_at(shard_servers& servers, const std::string& url) {
  const auto found = servers.inspect(url);
  return found ? shard_label::in(found->id) : std::nullopt;
}

}  // namespace

void add_former_address(shard_entry& shard, const shard_address& former) {
  constexpr std::size_t max_addresses = 32;
  if (former.url.empty() || former.url == shard.url) return;
  std::vector<std::uint64_t>& all = shard.former_addresses;
  std::erase(all, hash_of_address(former));
  all.push_back(hash_of_address(former));
  if (all.size() > max_addresses) all.erase(all.begin());
}

std::string locate_shard(shard_servers& servers, const shard_address& configured,
                         const shard_entry& shard) {
  if (shard.url.empty() || shard.url == configured.url) return configured.url;
  const auto found = label_at(servers, configured.url);
  if (found && found->continues(shard.label())) return configured.url;
  // Release 0.5 records no addresses. A fence is weaker evidence, because a dump includes it.
  const bool has_left = shard.former_addresses.empty()
                            ? found && found->is_replaced_by(shard.label())
                            : is_former_address(shard, configured);
  return has_left ? shard.url : configured.url;
}

std::string follow_shard(shard_servers& servers, const shard_address& last,
                         const shard_entry& shard) {
  if (shard.url.empty() || shard.url == last.url) return last.url;
  if (is_former_address(shard, last)) return shard.url;
  // The command's cluster file may spell the URLs differently.
  const auto found = label_at(servers, last.url);
  return found && found->is_replaced_by(shard.label()) ? shard.url : last.url;
}

}  // namespace coppice::store
