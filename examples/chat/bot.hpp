// SPDX-License-Identifier: BSD-3-Clause
// The bot: a supervision tree that runs on one node, and fails over as a whole.
#pragma once

#include "events.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/cluster/cluster_of.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <string>
#include <string_view>
#include <utility>

namespace chat {

/// A message that begins with a slash.
struct command {
  static constexpr std::string_view name = "chat.command";
  std::string room, text;
  using reply = coppice::done;
};
struct announce {
  std::string room, text;
};

/// Lists the bot as online, and publishes what it says.
class speaker : public coppice::actor<announce> {
 public:
  explicit speaker(rooms all) : rooms_(std::move(all)) {
    register_entry(*this, rooms_.people,
                   online{.room = std::string{every_room}, .user = "bot", .is_bot = true});
  }

  void on(const announce& a) {
    send(rooms_.messages, message{.room = a.room, .user = "bot", .text = a.text, .is_bot = true});
  }

 private:
  const rooms rooms_;
};

/// Answers commands.
class responder : public coppice::actor<command> {
 public:
  responder(coppice::registry_ref<online> people, coppice::ref<announce> to)
      : people_(std::move(people)), speaker_(std::move(to)) {}

  coppice::done on(const command& c) {
    send(speaker_, announce{c.room, answer(c)});
    return {};
  }

 private:
  std::string answer(const command& c) const {
    if (c.text == "/count") {
      return "People in this room: " + std::to_string(find_entries(people_, c.room).size()) + ".";
    }
    if (c.text == "/where") {
      return "I run on " + coppice::cluster_of(*this).self() + ".";
    }
    return "I know /count and /where.";
  }

  const coppice::registry_ref<online> people_;
  const coppice::ref<announce> speaker_;
};

/// The singleton. Its subtree starts and ends with it.
class bot : public coppice::singleton_actor<command> {
 public:
  explicit bot(const rooms& all) {
    const auto build = [&](coppice::children& tree) {
      tree.strategy(coppice::rest_for_one);
      return tree.add<responder>("responder", all.people, tree.add<speaker>("speaker", all));
    };
    responder_ = coppice::spawn_subtree(*this, "tree", build).value();
  }

  void on(command c, coppice::reply_slot<coppice::done> slot) {
    coppice::delegate(*this, responder_, std::move(c), std::move(slot));
  }

 private:
  coppice::ref<command> responder_;
};

}  // namespace chat
