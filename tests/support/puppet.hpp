// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/testing/executor.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

/// An actor whose handlers and hooks are a test's lambdas.
namespace puppets {

using namespace std::chrono_literals;
using lines = std::vector<std::string>;

class puppet;
using step = std::function<void(puppet&)>;
using script = std::function<coppice::task<>(puppet&)>;

struct number {
  int n = 0;
};
struct echo {
  int n = 0;
  using reply = number;
};
struct act {
  step body;
  using reply = number;
};
struct play {
  script body;
  using reply = number;
};
struct hooks {
  lines* journal = nullptr;  ///< gets `+ID`, `stopping ID` and `-ID`
  step constructor{};
  script started{}, stopping{};
};

class puppet : public coppice::actor<echo, act, play, coppice::ended> {
 public:
  using actor::ask, actor::ignore, actor::link, actor::pause, actor::room, actor::self, actor::send,
      actor::stop, actor::stop_token, actor::unwatch, actor::watch;

  explicit puppet(hooks own = {}) : own_(std::move(own)) {
    note("+");
    if (own_.constructor) own_.constructor(*this);
  }
  ~puppet() { note("-"); }

  coppice::task<> started() { return own_.started ? own_.started(*this) : nothing(); }
  coppice::task<> stopping(const coppice::exit_reason&) {
    note("stopping ");
    return own_.stopping ? own_.stopping(*this) : nothing();
  }
  number on(const echo& e) { return {e.n}; }
  number on(const act& a) {
    a.body(*this);
    return {};
  }
  coppice::task<number> on(const play& p) {
    auto playing = p.body(*this);
    co_await playing;
    co_return number{};
  }
  void on(const coppice::ended& e) { notices.push_back(e.number); }

  std::vector<std::uint64_t> notices;

 private:
  /// Not static, because clang 14 cannot compile an inline static coroutine with UBSan.
  coppice::task<> nothing() const { co_return; }
  void note(const std::string& what) const {
    if (own_.journal) own_.journal->push_back(what + path().substr(path().rfind('/') + 1));
  }

  const hooks own_;
};

inline void boom(puppet&) { throw std::runtime_error{"boom"}; }
inline script pausing(std::chrono::milliseconds time) {
  return [time](puppet& me) -> coppice::task<> {
    auto waiting = me.pause(time);
    co_await waiting;
  };
}

template <class T>
std::string code_of(const coppice::result<T>& r) {
  return r ? "ok" : std::string{name(r.error().code())};
}
inline bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

struct theatre : coppice::testing::executor {
  using executor::executor;

  template <class T = puppet, class... As>
  typename T::address spawn(const As&... arguments) {
    return system().spawn<T>({.id = "a" + std::to_string(++spawned)}, arguments...);
  }
  /// Runs `body` in a handler of `actor`.
  void in(const coppice::ref<act>& actor, puppets::step body) {
    ask(actor, act{std::move(body)}).value();
  }
  /// Starts `body` as a turn of `actor`, and runs until it waits.
  question<play> begin(const coppice::ref<play>& actor, script body) {
    auto asked = begin_ask(actor, play{std::move(body)}, 1h);
    run_until_idle();
    return asked;
  }
  void kill(const coppice::ref<>& actor) {
    coppice::outside{system()}.exit(actor, coppice::exit_reason::kill());
    run_until_idle();
  }
  std::uint64_t dead(coppice::dead_letter_reason why) {
    return system().dead_letters().at(static_cast<std::size_t>(why));
  }
  std::ptrdiff_t records_with(const std::string& part) const {
    return std::ranges::count_if(logged(), [&](const std::string& r) { return mentions(r, part); });
  }

  int spawned = 0;
};

}  // namespace puppets
