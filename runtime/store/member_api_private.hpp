// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

/// Requests to the individual members of a store with `replicas`. Each blocks for two seconds at
/// most, except for a hash.
namespace coppice::store {

struct member_status {
  enum class role : std::uint8_t { unreachable, leaderless, follower, leader, learner };

  std::string address{};
  role is = role::unreachable;
  std::uint64_t bytes = 0;  ///< of its database, which count against the quota
  std::string reason{};  ///< why it is unreachable
  std::uint64_t id = 0;
  std::string release{};  ///< of etcd
  std::uint64_t revision = 0;
  std::uint64_t applied_index = 0, committed_index = 0;  ///< positions in its log

  bool serves() const noexcept { return is == role::follower || is == role::leader; }
};

/// A checksum of a member's history up to some revision.
struct member_hash {
  std::uint64_t hash = 0;
  /// What else the hash depends on, such as the last compaction. Only hashes with the same basis
  /// can be compared.
  std::string basis{};
};

/// The members as one of them knows them. Only the leader's list is current.
struct member_list {
  struct entry {
    std::uint64_t id = 0;
    std::string name{};  ///< empty until it has first served
    std::string peer_address{};
    bool is_learner = false;  ///< it receives the log, but does not count towards the majority
  };

  std::string servers_id{};
  std::vector<entry> all{};
};

/// `at` is the address for clients of the member that is asked.
struct member_api {
  member_status (*status)(const server_options& with, const std::string& at);
  /// Works without a majority.
  result<member_list> (*list)(const server_options& with, const std::string& at);
  /// Adds a learner. etcd admits one at a time.
  result<void> (*add)(const server_options& with, const std::string& at, const std::string& peer);
  result<void> (*remove)(const server_options& with, const std::string& at, std::uint64_t id);
  /// Makes a learner a voter. Fails until it has caught up.
  result<void> (*promote)(const server_options& with, const std::string& at, std::uint64_t id);
  /// Reads the member's whole database, for 30 s at most.
  result<member_hash> (*hash)(const server_options& with, const std::string& at,
                              std::uint64_t revision);
};

/// Asks all members in `with.url` at once.
std::vector<member_status> survey_members(const member_api& api, const server_options& with);
/// Asks the serving members in turn. There is no hash for the others, or after a failure.
std::vector<std::optional<member_hash>> hash_members(const member_api& api,
                                                     const server_options& with,
                                                     const std::vector<member_status>& all,
                                                     std::uint64_t revision);
/// Describes the members that do not serve; empty if all do.
std::string lost_redundancy(const std::vector<member_status>& all);

}  // namespace coppice::store
