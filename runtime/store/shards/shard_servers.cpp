// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <coppice/runtime/base/url_private.hpp>

#include <utility>

namespace coppice::store {

error changed_concurrently() {
  return {errc::later, "another node or command has changed the shard's identity meanwhile"};
}

error at_shard(std::size_t shard, std::string_view url, const error& why) {
  return {why.code(), "shard " + std::to_string(shard) + " at " + detail::redacted(url) + ": " +
                          to_string(why.why())};
}

result<std::vector<server_contents>> inspect_all(shard_servers& servers,
                                                 std::span<const std::string> urls) {
  std::vector<result<server_contents>> found(urls.size(), servers.inspect(urls.front()));
  servers.run_together(1, urls.size(), [&](std::size_t i) { found[i] = servers.inspect(urls[i]); });
  std::vector<server_contents> all;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    if (!found[i]) return at_shard(i, urls[i], found[i].error());
    for (std::size_t other = 0; other < i; ++other)
      if (urls[other] == urls[i] || (!all[other].id.empty() && all[other].id == found[i]->id))
        return at_shard(
            i, urls[i],
            {errc::invalid, "it is the same database as shard " + std::to_string(other) +
                                "; each shard needs its own database or etcd cluster"});
    all.push_back(std::move(*found[i]));
  }
  return all;
}

}  // namespace coppice::store
