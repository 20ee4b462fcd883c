// SPDX-License-Identifier: BSD-3-Clause
// The game: players run across a field, and whoever reaches the coin first scores.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <string>

namespace game {

inline constexpr std::chrono::milliseconds tick_period{50};
inline constexpr int field_size = 40;

struct position {
  int x = 0, y = 0;
  bool operator==(const position&) const = default;
};
struct player {
  position at{}, target{};
  int score = 0;
};

/// All that a match must not forget.
struct round {
  std::int64_t tick = 0, last_tick = 0;
  position coin{field_size / 2, field_size / 2};
  std::map<std::string, player> players{};

  bool is_running() const { return tick < last_tick; }
};

inline bool is_on_field(position p) {
  return p.x >= 0 && p.x < field_size && p.y >= 0 && p.y < field_size;
}

/// Each player takes one step towards their target.
inline void advance(round& r) {
  ++r.tick;
  bool is_coin_taken = false;
  for (auto& [name, p] : r.players) {
    p.at.x += std::clamp(p.target.x - p.at.x, -1, 1);
    p.at.y += std::clamp(p.target.y - p.at.y, -1, 1);
    if (p.at == r.coin) {
      ++p.score;
      is_coin_taken = true;
    }
  }
  if (is_coin_taken) {
    std::mt19937_64 random{static_cast<std::uint64_t>(r.tick)};
    r.coin = {static_cast<int>(random() % field_size), static_cast<int>(random() % field_size)};
  }
}

}  // namespace game
