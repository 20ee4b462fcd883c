// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>

#include <cstdint>
#include <string>
#include <vector>

/// Requests to the individual members of a store with `replicas`. Each blocks for two seconds at
/// most.
namespace coppice::store {

struct member_status {
  enum class role : std::uint8_t { unreachable, leaderless, follower, leader };

  std::string address{};
  role is = role::unreachable;
  std::uint64_t bytes = 0;  ///< of its database, which count against the quota
  std::string reason{};  ///< why it is unreachable

  bool serves() const noexcept { return is == role::follower || is == role::leader; }
};

/// The members as one of them knows them. Only the leader's list is current.
struct member_list {
  struct entry {
    std::uint64_t id = 0;
    std::string name{};  ///< empty until it has first served
    std::string peer_address{};
  };

  std::string servers_id{};
  std::vector<entry> all{};
};

/// `at` is the address for clients of the member that is asked.
struct member_api {
  member_status (*status)(const server_options& with, const std::string& at);
  /// Works without a majority.
  result<member_list> (*list)(const server_options& with, const std::string& at);
  result<void> (*add)(const server_options& with, const std::string& at, const std::string& peer);
  result<void> (*remove)(const server_options& with, const std::string& at, std::uint64_t id);
};

/// Asks all members in `with.url` at once.
std::vector<member_status> survey_members(const member_api& api, const server_options& with);
/// Describes the members that do not serve; empty if all do.
std::string lost_redundancy(const std::vector<member_status>& all);

}  // namespace coppice::store
