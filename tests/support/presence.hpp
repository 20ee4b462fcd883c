// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/supervision/calls.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// An entry type, and an actor through which tests register and follow it.
namespace presence {

using namespace coppice;

struct online {
  static constexpr std::string_view name = "chat.online";
  std::string room, user;
  static constexpr auto key = &online::room;
};
using people_ref = registry_ref<online>;
using names = std::vector<std::string>;

/// `node:user` for each entry, in the registry's order.
inline names users_in(const people_ref& people, const std::string& room) {
  names all;
  for (const registry_entry<online>& each : find_entries(people, room))
    all.push_back(each.node + ':' + each.value.user);
  return all;
}

/// What a follower's notices add up to.
struct mirror {
  void apply(const registry_changed<online>& change) {
    ++notices;
    auto& room = rooms[change.key];
    for (const auto& each : change.removed)
      if (const auto known = room.extract({each.node, each.id});
          !known || known.mapped() != each.value.user)
        ++contradictions;
    for (const auto& each : change.added)
      if (!room.emplace(std::pair{each.node, each.id}, each.value.user).second) ++contradictions;
    if (on_notice) on_notice(change);
  }
  /// Throws if the room has had no notice.
  names users_in(const std::string& room) const {
    names all;
    for (const auto& [id, user] : rooms.at(room)) all.push_back(id.first + ':' + user);
    return all;
  }

  std::map<std::string, std::map<std::pair<std::string, std::uint64_t>, std::string>> rooms;
  int notices = 0;
  int contradictions = 0;  ///< removals of unknown entries, and additions of known ones
  std::function<void(const registry_changed<online>&)> on_notice;
};

class agent;
struct act {
  std::function<void(agent&)> action;
  using reply = done;
};

/// A `bad_result` from an action is the reply, and no crash.
class agent : public actor<act, registry_changed<online>> {
 public:
  agent() = default;
  explicit agent(const std::function<void(agent&)>& at_start) { at_start(*this); }
  using actor::stop;

  result<done> on(const act& a) {
    try {
      a.action(*this);
    } catch (const bad_result& refusal) {
      return refusal.error();
    }
    return done{};
  }
  void on(const registry_changed<online>& change) { seen.apply(change); }
  void postpone_notices(bool on) { postpone<registry_changed<online>>(*this, on); }

  mirror seen;
};

}  // namespace presence
