// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <array>

namespace coppice::store {

namespace {

constexpr std::chrono::seconds member_query_timeout{1}, member_change_timeout{2},
    member_hash_timeout{30};

struct peer_response {
  boost::json::value body;
  std::string cluster_id;
};

/// A member's peer port answers in JSON, also without a majority.
result<peer_response> get_from_peer(const server_options& with, const std::string& at,
                                    const char* path, const std::string& body,
                                    std::chrono::milliseconds timeout) {
  static constexpr std::size_t max_bytes = std::size_t{1} << 20;
  const curl_write_callback keep = [](char* data, std::size_t, std::size_t size, void* to) {
    return static_cast<std::string*>(to)->append(data, size).size() <= max_bytes ? size : 0;
  };
  const curl_xferinfo_callback abort_if_stopped = [](void* token, auto...) -> int {
    return static_cast<const std::stop_token*>(token)->stop_requested();
  };
  const std::string origin = etcd_origin(with, peer_address_of(at));
  std::array<char, CURL_ERROR_SIZE> reason{};
  std::string text;
  const libcurl::easy curl = etcd_handle(with);
  curl_easy_setopt(curl.get(), CURLOPT_ERRORBUFFER, reason.data());
  curl_easy_setopt(curl.get(), CURLOPT_URL, (origin + path).c_str());
  curl_easy_setopt(curl.get(), CURLOPT_POSTFIELDS, body.c_str());
  curl_easy_setopt(curl.get(), CURLOPT_CUSTOMREQUEST, "GET");
  curl_easy_setopt(curl.get(), CURLOPT_TIMEOUT_MS, long{timeout.count()});
  curl_easy_setopt(curl.get(), CURLOPT_WRITEFUNCTION, keep);
  curl_easy_setopt(curl.get(), CURLOPT_WRITEDATA, &text);
  curl_easy_setopt(curl.get(), CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl.get(), CURLOPT_XFERINFOFUNCTION, abort_if_stopped);
  curl_easy_setopt(curl.get(), CURLOPT_XFERINFODATA, &with.stop);
  const auto failure = [&origin](const std::string& why) {
    return error{errc::unreachable, "etcd at " + origin + ": " + why};
  };
  if (const CURLcode code = curl_easy_perform(curl.get()); code != CURLE_OK)
    return failure(reason.front() ? reason.data() : curl_easy_strerror(code));
  boost::system::error_code malformed;
  peer_response response{boost::json::parse(text, malformed), {}};
  if (const long status = libcurl::response_status(curl.get()); status != 200 || malformed)
    return failure("unexpected response from the peer port, HTTP status " + std::to_string(status));
  if (curl_header* id = nullptr;
      curl_easy_header(curl.get(), "X-Etcd-Cluster-ID", 0, CURLH_HEADER, -1, &id) == CURLHE_OK)
    response.cluster_id = id->value;
  return response;
}

/// Null if it is absent.
const boost::json::value& part_of(const boost::json::value& in, std::string_view name) {
  static const boost::json::value none;
  const boost::json::value* const found =
      in.is_object() ? in.get_object().if_contains(name) : nullptr;
  return found ? *found : none;
}

member_status etcd_status(const server_options& with, const std::string& at) {
  using role = member_status::role;
  namespace field = etcd_field::status_response;
  const auto got = etcd_connection{with, at}.post("Maintenance/Status", {}, member_query_timeout);
  if (!got) return {.address = at, .reason = got.error().why()->what};
  const std::uint64_t leader = got->number(field::leader);
  const std::uint64_t id = got->part(etcd_field::header).number(etcd_field::in_header::member_id);
  return {.address = at,
          .is = leader == 0                    ? role::leaderless
                : leader == id                 ? role::leader
                : got->flag(field::is_learner) ? role::learner
                                               : role::follower,
          .bytes = got->number(field::db_size),
          .id = id,
          .release = std::string{got->text(field::version)},
          .revision = revision_in(*got),
          .applied_index = got->number(field::raft_applied_index),
          .committed_index = got->number(field::raft_index)};
}

/// This is the request that members ask each other.
result<member_hash> etcd_hash(const server_options& with, const std::string& at,
                              std::uint64_t revision) {
  const auto got =
      get_from_peer(with, at, "/members/hashkv", R"({"revision":)" + std::to_string(revision) + '}',
                    member_hash_timeout);
  if (!got) return got.error();
  boost::system::error_code malformed;
  const auto hash = part_of(got->body, "hash").to_number<std::uint64_t>(malformed);
  if (malformed) return error{errc::unreachable, "etcd at " + at + ": its hash is malformed"};
  return member_hash{hash, boost::json::serialize(part_of(got->body, "compact_revision"))};
}

result<member_list> etcd_list(const server_options& with, const std::string& at) {
  const auto got = get_from_peer(with, at, "/members", {}, member_query_timeout);
  if (!got) return got.error();
  if (!got->body.is_array() || got->cluster_id.empty())
    return error{errc::unreachable, peer_address_of(at) + " is not etcd's peer port"};
  member_list found{got->cluster_id};
  for (const boost::json::value& member : got->body.get_array()) {
    boost::system::error_code malformed;
    const auto id = part_of(member, "id").to_number<std::uint64_t>(malformed);
    const boost::json::array* const urls = part_of(member, "peerURLs").if_array();
    if (malformed || !urls || urls->empty() || !urls->front().is_string())
      return error{errc::unreachable, "etcd at " + at + ": its list of members is malformed"};
    const std::string url{urls->front().as_string()};
    const boost::json::string* const name = part_of(member, "name").if_string();
    const bool* const is_learner = part_of(member, "isLearner").if_bool();
    found.all.push_back({id, name ? std::string{*name} : std::string{},
                         url.substr(url.rfind('/') + 1), is_learner && *is_learner});
  }
  return found;
}

result<void> change_members(const server_options& with, const std::string& at, const char* path,
                            const etcd_request& body) {
  const auto done = etcd_connection{with, at}.post(path, body.bytes, member_change_timeout);
  if (!done) return done.error();
  return {};
}

result<void> etcd_add(const server_options& with, const std::string& at, const std::string& peer) {
  namespace field = etcd_field::member_request;
  return change_members(
      with, at, "Cluster/MemberAdd",
      etcd_request{}.text(field::peer_urls, etcd_origin(with, peer)).number(field::is_learner, 1));
}

result<void> etcd_remove(const server_options& with, const std::string& at, std::uint64_t id) {
  return change_members(with, at, "Cluster/MemberRemove",
                        etcd_request{}.number(etcd_field::member_request::member_id, id));
}

result<void> etcd_promote(const server_options& with, const std::string& at, std::uint64_t id) {
  return change_members(with, at, "Cluster/MemberPromote",
                        etcd_request{}.number(etcd_field::member_request::member_id, id));
}

}  // namespace

constinit const member_api etcd_members{&etcd_status, &etcd_list,    &etcd_add,
                                        &etcd_remove, &etcd_promote, &etcd_hash};

}  // namespace coppice::store
