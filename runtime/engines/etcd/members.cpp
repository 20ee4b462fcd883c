// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <boost/json/serialize.hpp>

namespace coppice::store {

namespace {

constexpr std::chrono::seconds member_query_timeout{1}, member_change_timeout{2},
    member_hash_timeout{30};

member_status etcd_status(const server_options& with, const std::string& at) {
  using role = member_status::role;
  const auto got = etcd_connection{with, at}.post("maintenance/status", "{}", member_query_timeout);
  if (!got) return {.address = at, .reason = got.error().why()->what};
  const std::uint64_t leader = number_of(*got, "leader");
  const std::uint64_t id = number_of(part_of(*got, "header"), "member_id");
  return {.address = at,
          .is = leader == 0                  ? role::leaderless
                : leader == id               ? role::leader
                : is_true(*got, "isLearner") ? role::learner
                                             : role::follower,
          .bytes = number_of(*got, "dbSize"),
          .id = id,
          .release = std::string{text_of(*got, "version")},
          .revision = revision_in(*got),
          .applied_index = number_of(*got, "raftAppliedIndex"),
          .committed_index = number_of(*got, "raftIndex")};
}

/// The gateway of etcd 3.4 has no such request, so this is the one that members ask each other.
result<member_hash> etcd_hash(const server_options& with, const std::string& at,
                              std::uint64_t revision) {
  const auto got = etcd_connection{with, peer_address_of(at)}.get_from_peer(
      "/members/hashkv", R"({"revision":)" + std::to_string(revision) + '}', member_hash_timeout);
  if (!got) return got.error();
  boost::system::error_code malformed;
  const auto hash = part_of(*got, "hash").to_number<std::uint64_t>(malformed);
  if (malformed) return error{errc::unreachable, "etcd at " + at + ": its hash is malformed"};
  return member_hash{hash, boost::json::serialize(part_of(*got, "compact_revision"))};
}

result<member_list> etcd_list(const server_options& with, const std::string& at) {
  const auto got = etcd_connection{with, peer_address_of(at)}.get_members(member_query_timeout);
  if (!got) return got.error();
  member_list found{got->second};
  for (const boost::json::value& member : got->first.as_array()) {
    boost::system::error_code malformed;
    const auto id = part_of(member, "id").to_number<std::uint64_t>(malformed);
    const boost::json::array& urls = list_of(member, "peerURLs");
    if (malformed || urls.empty() || !urls.front().is_string())
      return error{errc::unreachable, "etcd at " + at + ": its list of members is malformed"};
    const std::string url{urls.front().as_string()};
    found.all.push_back({id, std::string{text_of(member, "name")}, url.substr(url.rfind('/') + 1),
                         is_true(member, "isLearner")});
  }
  return found;
}

result<void> change_members(const server_options& with, const std::string& at, const char* path,
                            const boost::json::object& body) {
  const auto done =
      etcd_connection{with, at}.post(path, boost::json::serialize(body), member_change_timeout);
  if (!done) return done.error();
  return {};
}

result<void> etcd_add(const server_options& with, const std::string& at, const std::string& peer) {
  boost::json::object body;
  body["peerURLs"].emplace_array().emplace_back((with.ca.empty() ? "http://" : "https://") + peer);
  body["isLearner"] = true;
  return change_members(with, at, "cluster/member/add", body);
}

result<void> etcd_remove(const server_options& with, const std::string& at, std::uint64_t id) {
  boost::json::object body;
  body["ID"] = std::to_string(id);
  return change_members(with, at, "cluster/member/remove", body);
}

result<void> etcd_promote(const server_options& with, const std::string& at, std::uint64_t id) {
  boost::json::object body;
  body["ID"] = std::to_string(id);
  return change_members(with, at, "cluster/member/promote", body);
}

}  // namespace

constinit const member_api etcd_members{&etcd_status, &etcd_list,    &etcd_add,
                                        &etcd_remove, &etcd_promote, &etcd_hash};

}  // namespace coppice::store
