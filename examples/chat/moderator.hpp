// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "bot.hpp"
#include "events.hpp"
#include "validation.hpp"

#include <coppice/actors/reentrant.hpp>

#include <chrono>
#include <string>
#include <utility>

namespace chat {

using namespace std::chrono_literals;

/// A frame from a page. The page sets only `text`.
struct say {
  std::string room, user, text;
  using reply = coppice::done;
};

/// Checks and publishes what this node's users say. The router reads a client's next frame only
/// after the reply, so each client has at most one message in flight.
class moderator : public coppice::reentrant_actor<say> {
 public:
  moderator(coppice::ref<message> messages, coppice::ref<command> the_bot)
      : messages_(std::move(messages)), bot_(std::move(the_bot)) {}

  coppice::task<coppice::result<coppice::done>> on(const say& s) {
    if (const auto checked = check_text(s.text); !checked) {
      co_return checked.error();
    }
    auto publishing = ask(messages_, message{s.room, s.user, s.text}, 4s);
    auto outcome = co_await publishing;
    if (outcome && s.text.starts_with('/')) {
      auto commanding = ask(bot_, command{s.room, s.text}, 10s);  // outlasts a failover
      auto commanded = co_await commanding;
      co_return commanded;
    }
    co_return outcome;
  }

 private:
  const coppice::ref<message> messages_;
  const coppice::ref<command> bot_;
};

}  // namespace chat
