// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

namespace game {

struct lobby {
  std::uint64_t matches = 0;
  std::string open_match{};  ///< empty: the next player gets a new one
  std::set<std::string> players{};  ///< of that match
};

/// The one actor in the cluster that seats players. A match takes four, for ten seconds.
class matchmaker : public coppice::in_memory<lobby, coppice::interleaved<find_match>, expire> {
 public:
  explicit matchmaker(coppice::ref<enter> matches) : matches_(std::move(matches)) {}

  coppice::task<coppice::result<seat>> on(const find_match& f) {
    constexpr const char* letters = "abcdefghijklmnopqrstuvwxyz0123456789";
    if (f.player.size() > 20 || f.player.find_first_not_of(letters) != std::string::npos) {
      co_return coppice::fail("a name has up to 20 lowercase letters and digits");
    }
    const std::string match = seat_for(f.player);
    auto asked = ask(matches_, enter{match, f.player}, std::chrono::seconds{3});
    const coppice::result<coppice::done> entered = co_await asked;
    if (!entered) {
      co_return entered.error();
    }
    co_return seat{match};
  }

  void on(const expire&) { change().open_match.clear(); }

 private:
  std::string seat_for(const std::string& player) {
    constexpr std::size_t seats = 4;
    lobby& l = change();
    if (l.open_match.empty() || (l.players.size() == seats && !l.players.contains(player))) {
      // A recovery can take the counter back, so it is not unique by itself.
      l.open_match = std::to_string(recoveries()) + '-' + std::to_string(++l.matches);
      l.players.clear();
      send_after("close", std::chrono::seconds{10}, expire{});
    }
    l.players.insert(player);
    return l.open_match;
  }

  const coppice::ref<enter> matches_;
};

}  // namespace game
