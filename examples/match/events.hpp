// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rules.hpp"

#include <coppice/coppice.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace game {

struct seat {
  std::string match;
};
/// To the matchmaker.
struct find_match {
  static constexpr std::string_view name = "game.find_match";
  std::string player;
  using reply = seat;
};

/// From the matchmaker. The first one begins the round.
struct enter {
  static constexpr std::string_view name = "game.enter";
  static constexpr bool idempotent = true;
  std::string match, player;
  static constexpr auto key = &enter::match;
  using reply = coppice::done;
};

/// From a player or a bot.
struct run_to {
  static constexpr std::string_view name = "game.run_to";
  static constexpr bool idempotent = true;
  std::string match, player;
  int x = 0, y = 0;
  static constexpr auto key = &run_to::match;
  using reply = coppice::done;
};

struct view {
  std::string node;
  std::uint64_t recoveries = 0;
  std::int64_t tick = 0, seconds_left = 0;
  position coin{};
  std::map<std::string, player> players{};
};
struct look {
  static constexpr std::string_view name = "game.look";
  static constexpr bool idempotent = true;
  std::string match;
  static constexpr auto key = &look::match;
  using reply = view;
};

// The events of timers.
struct tick {
  static constexpr std::string_view name = "game.tick";
};
struct expire {
  static constexpr std::string_view name = "game.expire";
};

}  // namespace game
