// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <boost/json/serialize.hpp>

namespace coppice::store {

namespace {

constexpr std::chrono::seconds member_query_timeout{1}, member_change_timeout{2};

member_status etcd_status(const server_options& with, const std::string& at) {
  using role = member_status::role;
  const auto got = etcd_connection{with, at}.post("maintenance/status", "{}", member_query_timeout);
  if (!got) return {.address = at, .reason = got.error().why()->what};
  const std::uint64_t leader = number_of(*got, "leader");
  const bool leads = leader == number_of(part_of(*got, "header"), "member_id");
  return {at,
          leader == 0 ? role::leaderless
          : leads     ? role::leader
                      : role::follower,
          number_of(*got, "dbSize")};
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
    found.all.push_back({id, std::string{text_of(member, "name")}, url.substr(url.rfind('/') + 1)});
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
  return change_members(with, at, "cluster/member/add", body);
}

result<void> etcd_remove(const server_options& with, const std::string& at, std::uint64_t id) {
  boost::json::object body;
  body["ID"] = std::to_string(id);
  return change_members(with, at, "cluster/member/remove", body);
}

}  // namespace

constinit const member_api etcd_members{&etcd_status, &etcd_list, &etcd_add, &etcd_remove};

}  // namespace coppice::store
