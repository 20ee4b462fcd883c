// SPDX-License-Identifier: BSD-3-Clause
// A durable actor for each device. It stores readings, and keeps a command until the device has
// applied it. It does not know where the device is connected.
#pragma once

#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/reminder.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace gateway {

using namespace std::chrono_literals;

/// A connection renews its device's lease at this interval.
constexpr auto renewal_interval = 5s;

/// A command on its way to the device's connection.
struct push {
  static constexpr std::string_view name = "gateway.push";
  std::string device;
  std::uint32_t number = 0;
  std::string text;
  static constexpr auto key = &push::device;
};

struct device_state {
  bool online = false;
  std::uint64_t session = 0;  ///< of the newest connection
  std::uint32_t readings = 0, commands = 0;
  std::string last_reading;
  std::vector<push> pending;
};

struct attached {
  std::uint64_t session = 0;
};
/// Replies with the newest session, which is a new one if `session` is 0.
struct attach {
  static constexpr std::string_view name = "gateway.attach";
  std::string device;
  std::uint64_t session = 0;
  static constexpr auto key = &attach::device;
  using reply = attached;
};
struct detach {
  static constexpr std::string_view name = "gateway.detach";
  std::string device;
  std::uint64_t session = 0;
  static constexpr auto key = &detach::device;
  using reply = coppice::done;
};
struct reading {
  static constexpr std::string_view name = "gateway.reading";
  std::string device;
  std::uint32_t number = 0;
  std::string value;
  static constexpr auto key = &reading::device;
  using reply = coppice::done;
};
struct command {
  static constexpr std::string_view name = "gateway.command";
  std::string device, text, request;
  static constexpr auto key = &command::device;
  static constexpr auto idempotency_key = &command::request;
  using reply = coppice::done;
};
struct applied {
  static constexpr std::string_view name = "gateway.applied";
  std::string device;
  std::uint32_t number = 0;
  static constexpr auto key = &applied::device;
};
struct show {
  static constexpr std::string_view name = "gateway.show";
  std::string device;
  static constexpr auto key = &show::device;
  using reply = device_state;
};

class device
    : public coppice::durable<device_state, attach, detach, reading, command, applied, show> {
 public:
  explicit device(coppice::channel_ref<push> pushes) : pushes_(std::move(pushes)) {}

  attached on(const attach& a) {
    if (a.session == 0) ++change().session;
    else if (a.session != state().session) return {state().session};
    change().online = true;
    remind_after(*this, "lease", 3 * renewal_interval, detach{a.device, state().session});
    for (const push& p : state().pending) send(pushes_, p);  // a channel may have lost them
    return {state().session};
  }
  coppice::done on(const detach& d) {
    if (d.session == state().session) change().online = false;
    return {};
  }

  coppice::result<coppice::done> on(const reading& r) {
    if (r.number <= state().readings) return coppice::done{};  // a repeat
    if (r.number != state().readings + 1) return coppice::fail("an earlier reading is missing");
    change().readings = r.number;
    change().last_reading = r.value;
    return coppice::done{};
  }

  coppice::result<coppice::done> on(const command& c) {
    if (c.text.size() > 1'000) return coppice::fail("a command has at most 1,000 bytes");
    if (state().pending.size() >= 100) return coppice::fail("100 commands are already pending");
    const push next{c.device, ++change().commands, c.text};
    change().pending.push_back(next);
    send(pushes_, next);  // leaves after the commit
    return coppice::done{};
  }
  void on(const applied& a) {
    std::erase_if(change().pending, [&a](const push& p) { return p.number <= a.number; });
  }

  device_state on(const show&) { return state(); }

 private:
  coppice::channel_ref<push> pushes_;
};

}  // namespace gateway
