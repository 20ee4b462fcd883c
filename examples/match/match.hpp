// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "bot.hpp"

#include <array>
#include <chrono>
#include <string>

namespace game {

/// One round. Its state follows it from node to node, and `started` creates all else again.
class match : public coppice::in_memory<round, enter, run_to, look, tick, expire> {
 public:
  explicit match(std::chrono::seconds length) : length_(length) {}

  void started() {
    if (state().is_running()) {
      play();
    }
  }

  coppice::result<coppice::done> on(const enter& e) {
    if (state().players.empty()) {
      change().last_tick = length_ / tick_period;
      play();
    }
    if (!state().is_running()) {
      return coppice::fail(coppice::failure_kind::conflict, "the round is over");
    }
    change().players.try_emplace(e.player);
    return coppice::done{};
  }

  coppice::result<coppice::done> on(const run_to& r) {
    if (!state().players.contains(r.player)) {
      return coppice::fail(coppice::failure_kind::not_found, "the player is not in this match");
    }
    if (!is_on_field({r.x, r.y})) {
      return coppice::fail("x and y must be from 0 to " + std::to_string(field_size - 1));
    }
    change().players.at(r.player).target = {r.x, r.y};
    return coppice::done{};
  }

  coppice::result<view> on(const look&) const {
    const round& r = state();
    if (r.players.empty()) {
      return coppice::fail(coppice::failure_kind::not_found, "there is no such match");
    }
    const auto left = (r.last_tick - r.tick) * tick_period / std::chrono::seconds{1};
    return view{coppice::cluster_of(*this).self(), recoveries(), r.tick, left, r.coin, r.players};
  }

  void on(const tick&) {
    advance(change());
    if (state().is_running()) {
      return;
    }
    cancel("tick");
    for (const char* const name : bots) {
      coppice::stop_child(*this, name);
    }
    send_after("expiry", std::chrono::minutes{5}, expire{});  // this timer travels with the state
  }

  void on(const expire&) { erase(); }

 private:
  static constexpr std::array bots{"bot.1", "bot.2"};

  void play() {
    send_every("tick", tick_period, tick{});
    milliseconds delay{400};
    for (const char* const name : bots) {
      change().players.try_emplace(name);
      const coppice::spawn_child_options options{.id = name,
                                                 .restart = coppice::restart::permanent};
      coppice::spawn_child<bot>(*this, options, self(), key(), name, delay += milliseconds{300})
          .value();
    }
  }

  const std::chrono::seconds length_;
};

}  // namespace game
