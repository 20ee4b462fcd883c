// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/member_api_private.hpp>

#include <future>

namespace coppice::store {

std::vector<member_status> survey_members(const member_api& api, const server_options& with) {
  std::vector<std::future<member_status>> asked;
  for (const std::string& at : servers_in(with.url).all)
    asked.push_back(std::async([&, at] { return api.status(with, at); }));
  std::vector<member_status> all;
  all.reserve(asked.size());
  for (auto& each : asked) all.push_back(each.get());
  return all;
}

std::vector<std::optional<member_hash>> hash_members(const member_api& api,
                                                     const server_options& with,
                                                     const std::vector<member_status>& all,
                                                     std::uint64_t revision) {
  std::vector<std::optional<member_hash>> hashes(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!all[i].serves()) continue;
    // etcd does not promise that its releases hash alike.
    if (const auto got = api.hash(with, all[i].address, revision))
      hashes[i] = member_hash{got->hash, got->basis + ' ' + all[i].release};
  }
  return hashes;
}

std::string lost_redundancy(const std::vector<member_status>& all) {
  std::string missing;
  std::size_t serving = 0;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].serves()) ++serving;
    else missing += (missing.empty() ? "" : ", ") + std::to_string(i + 1);
  if (missing.empty()) return {};
  return std::string{2 * serving > all.size() ? "the store has lost redundancy"
                                              : "the store has no majority"} +
         ": " + std::to_string(serving) + " of " + std::to_string(all.size()) +
         " members serve (not serving: " + missing + "); see docs/operating/replicas.md";
}

}  // namespace coppice::store
