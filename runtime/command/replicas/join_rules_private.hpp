// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/member_api_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

/// Decides how a member without data enters the store. Pure.
///
/// Member 1 founds the store alone, once every other member has said that it is new too. In all
/// other cases a member enters through the leader, under a new id: with its old id and an empty
/// log, its vote could elect a leader that lacks acknowledged commits. It enters as a learner,
/// so the majority does not depend on it until it has caught up.
namespace coppice::command {

/// The name by which etcd knows a member. `number` counts from 1.
std::string etcd_name_of(const std::string& cluster, std::size_t number);
/// The cluster of a listed member that does not belong to `own`, if there is one.
std::optional<std::string> other_cluster_in(const store::member_list& list, const std::string& own);

struct join_facts {
  std::string cluster{};
  std::size_t number = 1;
  std::string peer_address{};
  bool may_move = false;  ///< `members` in [store] names its address
  std::string recorded_id{};  ///< empty: no member has run on this machine
  bool has_asked_to_join = false;  ///< and has had no data since
  std::chrono::steady_clock::duration waited{};  ///< since it has asked

  /// The leader's list, or else that of any other member.
  std::optional<store::member_list> list{};
  bool is_from_leader = false;
  std::size_t others_serving = 0;
  bool are_others_new = false;
  /// For how long another member that is a learner has not answered.
  std::chrono::steady_clock::duration learner_silence{};
};

struct join_step {
  enum class kind : std::uint8_t { wait, refuse, bootstrap, remove, add, join };
  kind what = kind::wait;
  std::string why{};  ///< for the operator
  std::uint64_t id = 0;  ///< to remove
};

join_step next_join_step(const join_facts& facts);

}  // namespace coppice::command
