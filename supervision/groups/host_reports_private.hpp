// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/hand_over_events.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// A sender's side of `placement_check`: its copies of the other hosts' lists, and whether each is
/// complete for its own view. Pure.
class host_reports {
 public:
  struct host {
    std::uint64_t life = 0, announced = 0;  ///< as in its `placement_state`
    std::uint64_t session = 0, version = 0;  ///< of the last report
    std::uint64_t asked_view = 0;  ///< zero: the view has changed since the last check
    bool is_asked = false, asks_again = false, knows_sender = false, is_complete = false;
    std::unordered_map<std::string, key_listing> keys{};
    std::vector<std::string> duplicates{};
  };

  /// After each event. `members`: this node first. `view`: zero until it knows the hosts.
  void observe(std::span<const placement_member> members, std::uint64_t view);
  /// Empty if no check is due, or if one is open.
  std::optional<placement_check> begin_check(std::uint32_t node);
  /// `report`: null if the check has failed.
  void on_report(std::uint32_t from, const host_report* report);
  void add_duplicate(std::uint32_t node, const std::string& key);

  /// Null: it is no other member with the role.
  const host* find(std::uint32_t node) const;
  /// Those whose lists are not empty.
  const std::vector<std::uint32_t>& keepers() const noexcept { return keepers_; }

 private:
  void list_keepers();

  std::map<std::uint32_t, host> hosts_;
  std::vector<std::uint32_t> keepers_;
  std::uint64_t life_ = 0, view_ = 0;
};

}  // namespace coppice::detail
