// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <chrono>
#include <string>
#include <utility>

namespace game {

/// A child of a match, which plays like a slow human. It has no state: its score is in the match.
class bot : public coppice::actor<tick> {
 public:
  bot(coppice::ref<look, run_to> parent, std::string match, std::string name, milliseconds delay)
      : parent_(std::move(parent)), match_(std::move(match)), name_(std::move(name)) {
    send_every(delay, tick{});
  }

  coppice::task<> on(const tick&) {
    auto asked = ask(parent_, look{match_}, std::chrono::seconds{1});
    const coppice::result<view> seen = co_await asked;
    if (seen) {
      send(parent_, run_to{match_, name_, seen->coin.x, seen->coin.y});
    }
  }

 private:
  const coppice::ref<look, run_to> parent_;
  const std::string match_, name_;
};

}  // namespace game
