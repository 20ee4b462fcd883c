// SPDX-License-Identifier: BSD-3-Clause
// What the nodes share: who is online, and what is said.
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/registry.hpp>

#include <string>
#include <string_view>

namespace chat {

/// An entry of the registry. It lasts as long as the actor that has registered it.
struct online {
  static constexpr std::string_view name = "chat.online";
  std::string room, user;
  bool is_bot = false;
  static constexpr auto key = &online::room;
};

/// The empty key, under which the bot registers. No user can enter a room with an empty name.
inline constexpr std::string_view every_room{};

/// An event of the channel, for all visitors of a room.
struct message {
  static constexpr std::string_view name = "chat.message";
  std::string room, user, text;
  bool is_bot = false;
  static constexpr auto key = &message::room;
  using reply = coppice::done;
};

/// This node's addresses of the registry and the channel.
struct rooms {
  coppice::registry_ref<online> people;
  coppice::channel_ref<message> messages;
};

}  // namespace chat
