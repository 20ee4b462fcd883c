// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/hand_over_events.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <unordered_map>

namespace coppice::detail {

/// A host's side of `placement_check`: the keys that it has but does not own, and what each sender
/// has confirmed. Pure.
///
/// The host has *sealed* its view once all senders have confirmed it. No message for a foreign key
/// is then on its way, unless the key is listed as serving.
class key_list {
 public:
  /// How long a sender may keep another view, as with a broken link, or stay stuck, before the host
  /// goes on without it. It exceeds a pause that is no failure.
  static constexpr tick patience_ms = 4'000;

  using member_test = std::function<bool(const placement_member&)>;

  /// `expects_checks`: senders do not send before their first report, so unknown ones do not count.
  explicit key_list(bool expects_checks) : expects_checks_(expects_checks) {}

  void on_time_passed(tick time);
  void on_check(std::uint32_t from, const placement_check& check);
  /// After each event. `members`: this node first. `view`: zero until it knows the hosts.
  void observe(std::span<const placement_member> members, std::uint64_t view,
               const member_test& is_skipped);
  /// Returns the version that includes the change.
  std::uint64_t set(const std::string& key, key_listing as);
  /// Makes the members check again.
  void touch() noexcept { ++version_; }

  host_report report_for(std::uint32_t node) const;
  key_listing find(const std::string& key) const;
  std::uint64_t version() const noexcept { return version_; }
  /// All senders route by this version of the list, or by a later one.
  std::uint64_t confirmed() const noexcept { return confirmed_; }
  bool is_sealed() const noexcept { return is_sealed_; }
  /// All senders have confirmed the view and each held key, including those that the seal skips.
  bool is_known_to_all() const noexcept { return is_known_to_all_; }
  /// All senders that count have this node's view.
  bool is_agreed() const noexcept { return is_agreed_; }
  bool needs_time() const noexcept { return needs_time_; }

 private:
  struct sender {
    std::uint64_t life = 0, announced_life = 0;  ///< `life` is zero until its first check
    std::uint64_t session = 0, view = 0, version = 0;
    tick waited = 0;
    bool is_member = false, is_late = false;
    bool is_complete = false;  ///< see `host_report`
  };

  bool counts(sender& s, const placement_member& m);
  void forget_departed_keys();

  const bool expects_checks_;
  std::map<std::uint32_t, sender> senders_;
  std::map<std::uint64_t, listed_key> changes_;  ///< the latest of each key, by version
  std::unordered_map<std::string, std::uint64_t> versions_;  ///< of those changes
  std::deque<std::uint64_t> departures_;  ///< the versions at which keys have gone
  std::uint64_t life_ = 0, view_ = 0;
  std::uint64_t version_ = 1, view_version_ = 0, held_version_ = 0, confirmed_ = 0;
  bool is_sealed_ = false, is_known_to_all_ = false, is_agreed_ = false, needs_time_ = false;
};

}  // namespace coppice::detail
