// SPDX-License-Identifier: BSD-3-Clause
// An actor for each TCP connection.
#pragma once

#include "device.hpp"
#include "protocol.hpp"

#include <coppice/actors/label.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/tcp/listener.hpp>

#include <cstdint>
#include <cstdlib>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

namespace gateway {

namespace tcp = coppice::tcp;

/// For all devices of a zone that are connected now.
struct notice {
  static constexpr std::string_view name = "gateway.notice";
  std::string zone, text;
  static constexpr auto key = &notice::zone;
  using reply = coppice::done;
};
struct renew {};

struct backend {
  coppice::ref<attach, detach, reading, applied> devices;
  coppice::channel_ref<push> pushes;
  coppice::channel_ref<notice> notices;
  bool has_planted_bug = false;
};

class connection : public coppice::actor<tcp::frame, tcp::draining, push, notice, renew> {
 public:
  connection(backend to, const tcp::accepted& a) : to_(std::move(to)), socket_(a.socket) {}

  coppice::task<> on(const tcp::frame& f) {
    const packet p = decode(f.bytes).value_or(packet{});
    if (to_.has_planted_bug && p.text == "boom") std::abort();
    const bool is_attached = session_ != 0;
    if (!is_attached && p.what == kind::hello) {
      auto greeting = greet(p.text);
      co_await greeting;
    } else if (is_attached && p.what == kind::reading) {
      auto storing = ask(to_.devices, reading{device_, p.number, p.text}, 4s);
      auto stored = co_await storing;
      if (stored) write({kind::stored, p.number});  // otherwise the device repeats it
    } else if (is_attached && p.what == kind::applied) {
      send(to_.devices, applied{device_, p.number});
    } else {
      stop();
    }
  }

  void on(const push& p) { write({kind::command, p.number, p.text}); }
  coppice::done on(const notice& n) {
    write({kind::notice, 0, n.text});
    return {};
  }
  void on(const renew&) {
    ask(to_.devices, attach{device_, session_}, 4s).then([this](const auto& newest) {
      if (newest && newest->session != session_) stop();  // the device has connected again
    });
  }

  void on(const tcp::draining&) { stop(); }
  coppice::task<> stopping(const coppice::exit_reason&) {
    write({kind::goodbye});
    if (session_ == 0) co_return;
    auto detaching = ask(to_.devices, detach{device_, session_}, 1s);
    auto detached = co_await detaching;
    if (!detached) log(*this, "stays online until its lease expires");
  }

 private:
  /// A real gateway would use `socket_.peer_name()` or check a signature.
  coppice::task<> greet(const std::string& hello) {
    std::string zone, token;
    std::istringstream{hello} >> device_ >> zone >> token;
    if (hello.size() > 200 || token != "key-" + device_) co_return stop();
    set_label(*this, device_);
    join(*this, to_.pushes, device_);
    join(*this, to_.notices, zone);
    auto attaching = ask(to_.devices, attach{device_}, 4s);
    auto newest = co_await attaching;
    if (!newest) co_return stop();
    session_ = newest->session;
    send_every(renewal_interval, renew{});
    write({kind::welcome});
  }
  void write(const packet& p) { socket_.write(encode(p)); }

  const backend to_;
  const tcp::socket socket_;
  std::string device_;
  std::uint64_t session_ = 0;
};

}  // namespace gateway
