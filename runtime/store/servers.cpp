// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/servers_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/store/shards/label_private.hpp>

#include <algorithm>
#include <string_view>
#include <unordered_set>

namespace coppice::store {

std::string check_store_format(const store_mark& found) {
  if (found.written_as <= store_mark::shard_format) return {};
  return "its records have format " + std::to_string(found.written_as) + ", and this build knows " +
         std::to_string(store_mark::shard_format) + " at most; use the newer build that wrote them";
}

std::string check_mark(const store_mark& found, const server_options& to) {
  if (std::string unknown = check_store_format(found); !unknown.empty()) return unknown;
  if (const auto shard = shard_label::in(to.id))
    return found.id == to.id ? "" : describe_mismatch(found.id, *shard);
  if (found.written_as == store_mark::shard_format)
    return "it holds one shard of a store with several (format 2); list them all as `shards` in "
           "[store], in place of `url` (docs/operating/shards.md)";
  if (!to.id.empty() && found.id != to.id)
    return "its identity has changed: the store was deleted, restored or replaced; to use "
           "the new one, stop all nodes, then start them";
  return {};
}

server_list servers_in(std::string_view url) {
  const auto parsed = detail::parse_url(url);
  if (!parsed) return {};
  server_list list{parsed->user, {}};
  for (const detail::url_host& host : parsed->hosts) list.all.push_back(host.text());
  return list;
}

std::vector<const piece*> last_of_each(const std::vector<piece>& all) {
  std::vector<const piece*> last;
  std::unordered_set<std::string_view> keys;
  for (auto p = all.rbegin(); p != all.rend(); ++p)
    if (keys.insert(p->key).second) last.push_back(&*p);
  std::reverse(last.begin(), last.end());
  return last;
}

std::size_t without_repeats(std::span<const change> all, std::size_t max_bytes) {
  std::unordered_set<std::string_view> keys;
  std::size_t bytes = 0, n = 0;
  for (const change& c : all) {
    bytes += c.bytes();
    if (n > 0 && bytes > max_bytes) break;
    bool fresh = keys.insert(c.key).second;
    for (const piece* p : last_of_each(c.pieces)) fresh = keys.insert(p->key).second && fresh;
    if (!fresh && n > 0) break;
    ++n;
  }
  return n;
}

}  // namespace coppice::store
