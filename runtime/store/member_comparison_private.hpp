// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/member_api_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace coppice::store {

/// Decides whether the members of a store hold different data, which etcd does not check. Pure.
///
/// Members are never asked at the same position in the log, so only two findings count:
/// - A log entry raises the revision by one at most. A member's revision cannot exceed that of
///   another by more than the number of entries between them.
/// - Members with the same history have the same hash of it at the same revision.
///
/// A member cannot apply commits while it computes a hash, so large stores are hashed seldom.
class member_comparison {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// How long a difference must last before it is reported.
  static constexpr std::chrono::seconds patience{10};

  /// `nodes`: how many nodes compare the same members.
  explicit member_comparison(std::size_t nodes) : nodes_(nodes) {}

  /// Takes the result of each `survey_members`.
  void observe(const std::vector<member_status>& all, time_point now);
  /// The revision at which the serving members are to be hashed now, if that is due.
  std::optional<std::uint64_t> revision_to_hash(time_point now) const;
  /// Takes the result of `hash_members` for that revision.
  void observe_hashes(const std::vector<std::optional<member_hash>>& all, time_point now);

  /// For the operator; empty if no difference has lasted.
  std::string difference() const;

 private:
  struct finding {
    void add(std::string what, time_point now);

    std::string text{};  ///< empty: there is none
    time_point since{};
    bool has_lasted = false;
  };

  void compare_revisions(const std::vector<member_status>& all, time_point now);
  std::uint64_t largest_database() const;
  std::chrono::seconds hash_interval() const;

  const std::size_t nodes_;
  std::vector<member_status> latest_;
  std::vector<std::uint64_t> ids_;  ///< with which each member has last served
  finding revisions_, hashes_;
  std::size_t surveys_without_finding_ = 0;
  time_point next_hash_{};
};

}  // namespace coppice::store
