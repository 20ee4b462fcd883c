// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/listener.hpp>

#include <chrono>
#include <mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace tcp_tests {

using namespace std::chrono_literals;
namespace tcp = coppice::tcp;
using strings = std::vector<std::string>;

/// What the actors of a test have seen. Thread-safe.
class history {
 public:
  void add(std::string_view entry) {
    const std::lock_guard lock{mutex_};
    text_.append(text_.empty() ? "" : " ").append(entry);
  }
  std::string text() {
    const std::lock_guard lock{mutex_};
    return text_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

struct slow_call {
  using reply = coppice::done;
};
struct filler {};

/// Obeys a few words, echoes all other frames, and records why its socket has closed.
class scripted
    : public coppice::actor<tcp::frame, tcp::draining, coppice::interleaved<slow_call>, filler> {
 public:
  scripted(history* closes, const tcp::accepted& a) : closes_(*closes), socket_(a.socket) {
    if (socket_.peer_name() == "unwelcome") {
      socket_.write("go away");
      throw std::runtime_error{"no start"};
    }
  }
  ~scripted() { closes_.add(name(socket_.why_closed())); }

  coppice::task<> on(const tcp::frame& f) {
    if (f.bytes == "wait") {
      auto waiting = pause(10min);
      co_await waiting;
    }
    obey(f.bytes);
  }
  coppice::task<coppice::done> on(const slow_call&) {
    auto waiting = pause(20s);
    co_await waiting;
    co_return coppice::done{};
  }
  void on(const tcp::draining&) { socket_.write("draining"); }
  void on(const filler&) {}

 private:
  void obey(const std::string& word) {
    if (word == "throw") throw std::runtime_error{"planted"};
    if (word == "close") socket_.close();
    else if (word == "half") socket_.half_close();
    else if (word.starts_with("idle ")) socket_.idle_timeout(std::stoi(word.substr(5)) * 1s);
    else if (word == "who") socket_.write(socket_.peer_name() + '@' + socket_.peer_address());
    else if (word == "later")
      ask(self(), slow_call{}, 30s).then([this](const auto&) { socket_.write("now"); });
    else if (word == "fill")
      for (int i = 0; i < 3; ++i) send(self(), filler{});
    else if (word == "flood")
      for (int i = 0; i < 60; ++i) socket_.write(std::string(100'000, 'x'));
    else if (word == "two lines") socket_.write(socket_.write("a\nb") ? "sent" : "refused");
    else if (word.starts_with("send ")) socket_.write(std::string(std::stoul(word.substr(5)), 'x'));
    else socket_.write(word);
    if (word.ends_with("stop")) stop();
  }

  history& closes_;
  tcp::socket socket_;
};

/// Connects, asks who it is, and records frames and errors.
class client : public coppice::actor<tcp::frame> {
 public:
  client(history* seen, tcp::connect_options options)
      : seen_(*seen), options_(std::move(options)) {}

  coppice::task<> started() {
    auto connecting = tcp::connect(*this, options_);
    auto connected = co_await connecting;
    if (!connected) seen_.add(connected.error().why()->what);
    socket_ = connected.value();  // a failure is a failed start
    socket_.write("who");
  }
  void on(const tcp::frame& f) {
    seen_.add(f.of(socket_) ? f.bytes : "stale");
    if (f.bytes == "upload") socket_.write(std::string(3'000'000, 'u'));
    if (f.bytes == "stop") stop();
    if (f.bytes == "close") socket_.close();
  }

 private:
  history& seen_;
  const tcp::connect_options options_;
  tcp::socket socket_;
};

}  // namespace tcp_tests
