// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"
#include "twin_state.hpp"

#include <coppice/coppice.hpp>

#include <string>
#include <string_view>
#include <tuple>

namespace fleet {

/// What a locker reports about itself.
struct telemetry {
  static constexpr std::string_view name = "fleet.telemetry";
  std::string tenant;
  std::string id;
  std::string request;  ///< chosen by the locker, so that it can safely repeat the report
  std::string region;
  std::string firmware;
  double battery = 0;  ///< in percent
  static constexpr auto key = std::tuple{&telemetry::tenant, &telemetry::id};
  static constexpr auto idempotency_key = &telemetry::request;
  using reply = coppice::done;
};

struct get_twin {
  static constexpr std::string_view name = "fleet.get_twin";
  std::string tenant;
  std::string id;
  static constexpr auto key = std::tuple{&get_twin::tenant, &get_twin::id};
  using reply = twin_state;
};

/// An instruction for a locker, such as "open door 3".
struct command {
  static constexpr std::string_view name = "fleet.command";
  std::string tenant;
  std::string id;
  std::string request;  ///< chosen by the client, so that a retry does not open a door twice
  std::string text;
  static constexpr auto key = std::tuple{&command::tenant, &command::id};
  static constexpr auto idempotency_key = &command::request;
  using reply = coppice::done;
};

/// What has happened to a locker, for its operators.
inline constexpr coppice::journal<std::string> history{.name = "history", .max_entries = 50'000};

/// A locker's socket follows this journal. A locker that reconnects continues after the last entry
/// that it has seen, so it also receives the commands that were sent while it was offline.
inline constexpr coppice::journal<std::string> commands{.name = "commands", .max_entries = 10'000};

/// Represents one locker, whether or not that locker is connected.
class twin : public coppice::durable<twin_state, telemetry, get_twin, command, install,
                                     coppice::http::connected, coppice::http::disconnected> {
 public:
  static constexpr auto collections = std::tuple{history, commands};

  coppice::result<coppice::done> on(const telemetry& reported) {
    // Validate first, because a handler that returns an error still commits its changes.
    if (reported.battery < 0 || reported.battery > 100) {
      return coppice::fail("`battery` must be from 0 to 100");
    }

    twin_state& locker = change();
    locker.tenant = reported.tenant;
    locker.region = reported.region;
    locker.firmware = reported.firmware;
    locker.battery = reported.battery;
    history.append(*this, "battery " + std::to_string(reported.battery));

    const bool is_rollout_waiting = !locker.rollout.empty();
    if (is_rollout_waiting && locker.firmware == locker.wanted) {
      deliver(*this, rollouts_,
              installed{.tenant = locker.tenant, .rollout = locker.rollout, .locker = reported.id});
      locker.rollout.clear();
    }
    return coppice::done{};
  }

  coppice::result<twin_state> on(const get_twin&) {
    // Every key has an actor, so only the state shows whether the locker has ever reported.
    if (state().firmware.empty()) {
      return coppice::fail(coppice::failure_kind::not_found, "no such locker");
    }
    return state();
  }

  coppice::done on(const command& instruction) {
    send_to_locker(instruction.text);
    return {};
  }

  coppice::done on(const install& update) {
    twin_state& locker = change();
    locker.wanted = update.firmware;
    locker.rollout = update.rollout;
    send_to_locker("install " + update.firmware + " " + update.signature);
    return {};
  }

  coppice::done on(const coppice::http::connected&) {
    set_online(true);
    return {};
  }

  coppice::done on(const coppice::http::disconnected& sockets) {
    // The locker may have opened a new socket before the loss of its old one was noticed.
    set_online(sockets.open > 0);
    return {};
  }

 private:
  void send_to_locker(const std::string& text) {
    commands.append(*this, text);
    history.append(*this, text);
  }

  void set_online(bool is_online) {
    change().online = is_online;
    history.append(*this, is_online ? "online" : "offline");
  }

  // Twins and rollouts deliver to each other, so each finds the other group by its id.
  coppice::ref<installed> rollouts_ = coppice::find_group<installed>(*this, "rollouts");
};

}  // namespace fleet
