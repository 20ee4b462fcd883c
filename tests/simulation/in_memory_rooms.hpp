// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "changing_cluster.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/in_memory.hpp>

#include <algorithm>
#include <map>
#include <stdexcept>

/// In-memory actors for tests, and a simulated cluster whose hosts can run different builds.
namespace rooms {

using namespace changing;

enum class act : std::uint8_t {
  read,
  add,
  erase,
  crash,
  stop,
  set_alarm,  ///< it rings after `amount` ms
  cancel_alarm,
  start_ticking,
  fill,  ///< with `amount` bytes
  add_slowly,  ///< one, and another after `amount` ms
};
struct seen {
  int count = 0, rings = 0, ticks = 0;
  std::uint64_t recoveries = 0;
  std::size_t node = 0, bytes = 0;
};
struct visit {
  static constexpr std::string_view name = "rooms.visit";
  std::string id;
  act does = act::read;
  int amount = 1;
  static constexpr auto key = &visit::id;
  using reply = seen;
};
struct ring {
  static constexpr std::string_view name = "rooms.ring";
};
struct tick {
  static constexpr std::string_view name = "rooms.tick";
};

inline constexpr millis tick_period = 50ms;

/// What the actors do without being asked.
struct witness {
  std::function<millis()> clock;
  std::map<std::string, std::vector<millis>> rung, ticked;
  std::map<std::string, int> starts;
};

struct room_state {
  int count = 0, rings = 0, ticks = 0;
  std::string filler{};
};
/// The next build counts in another type, and knows the earlier one.
struct migrated_state {
  static constexpr std::uint32_t schema_version = 2;
  using previous_version = room_state;
  std::string filler{};
  double count = 0;
  int rings = 0, ticks = 0;

  static migrated_state upgrade(room_state old) {
    return {std::move(old.filler), static_cast<double>(old.count), old.rings, old.ticks};
  }
};
/// It has forgotten that.
struct incompatible_state {
  std::string filler{};
  int count = 0, rings = 0, ticks = 0;
};

template <class State>
class room : public in_memory<State, visit, ring, tick> {
 public:
  room(witness* sees, std::size_t node) : sees_(*sees), node_(node) {}
  void started() { ++sees_.starts[this->key()]; }

  task<seen> on(const visit& x) {
    if (x.does == act::add_slowly) {
      State& changed = this->change();
      ++changed.count;
      auto waiting = this->pause(millis{x.amount});
      co_await waiting;
      ++changed.count;
    }
    perform(x);
    const State& now = this->state();
    co_return seen{static_cast<int>(now.count), now.rings, now.ticks,
                   this->recoveries(),          node_,     now.filler.size()};
  }
  void on(const ring&) {
    sees_.rung[this->key()].push_back(sees_.clock());
    ++this->change().rings;
  }
  void on(const tick&) {
    sees_.ticked[this->key()].push_back(sees_.clock());
    ++this->change().ticks;
  }

 private:
  void perform(const visit& x) {
    if (x.does == act::add || x.does == act::crash) this->change().count += x.amount;
    if (x.does == act::crash) throw std::runtime_error{"as asked"};
    if (x.does == act::erase) this->erase();
    if (x.does == act::stop) this->stop();
    if (x.does == act::set_alarm) this->send_after("alarm", millis{x.amount}, ring{});
    if (x.does == act::cancel_alarm) this->cancel("alarm");
    if (x.does == act::start_ticking) this->send_every("tick", tick_period, tick{});
    if (x.does == act::fill) this->change().filler.assign(static_cast<std::size_t>(x.amount), 'x');
  }

  witness& sees_;
  const std::size_t node_;
};

enum class build : std::uint8_t { first, migrated, incompatible };

/// Node 0 calls, the next ones host the group `/app/rooms`, and the last one can join.
struct house : cluster_with<ref<visit>, witness> {
  explicit house(group_options given, const layout& nodes = {.hosts = 3}, bool is_singleton = false)
      : cluster_with(nodes, [this](children& top, std::size_t node) { return add(top, node); }),
        options(std::move(given)),
        is_singleton_(is_singleton) {
    options.id = "rooms";
    options.role = "host";
    clock = [this] { return now(); };
    start();
  }

  seen tell(const std::string& key, act does = act::read, int amount = 1) {
    const result<seen> reply = ask(0, visit{key, does, amount});
    REQUIRE_MESSAGE(reply, reply.error().message());
    return *reply;
  }
  /// Returns when the others have noticed it.
  void kill(std::size_t node) {
    run.end(node, testing::crash::killed);
    run.advance(100ms);
  }
  void tell_all(int keys, act does, int amount = 1) {
    for (int i = 0; i < keys; ++i) tell(key_number(i), does, amount);
  }
  int count_with(int keys, int count) {
    int found = 0;
    for (int i = 0; i < keys; ++i) found += tell(key_number(i)).count == count ? 1 : 0;
    return found;
  }
  std::string key_on(std::size_t node) {
    for (int i = 0;; ++i)
      if (tell(key_number(i)).node == node) return key_number(i);
  }
  std::ptrdiff_t lines_with(std::string_view text) const {
    return std::ranges::count_if(log, [text](const std::string& x) { return x.contains(text); });
  }
  /// The lines of `coppice status` for that kind of problem.
  std::string problems(std::size_t node, std::string_view kind) {
    std::string text;
    run.run_on(node, [&](testing::simulated_node& n) {
      detail::core& home = detail::core_of(n.system());
      for (const detail::status_finding& each : home.failures->board().findings(home.clock.now()))
        if (each.problem == kind) text += each.text;
    });
    return text;
  }

  group_options options;
  build next_build = build::first;  ///< of the nodes that start from now on

 private:
  template <class State>
  ref<visit> add_as(children& top, std::size_t node) {
    witness* const sees = this;
    if (is_singleton_) return top.singleton<room<State>>(options, sees, node);
    return top.keyed<room<State>>(options, sees, node);
  }
  ref<visit> add(children& top, std::size_t node) {
    if (next_build == build::first) return add_as<room_state>(top, node);
    return next_build == build::migrated ? add_as<migrated_state>(top, node)
                                         : add_as<incompatible_state>(top, node);
  }

  const bool is_singleton_;
};

inline millis longest_gap(const std::vector<millis>& times) {
  millis longest{0};
  for (std::size_t i = 1; i < times.size(); ++i)
    longest = std::max(longest, times[i] - times[i - 1]);
  return longest;
}

}  // namespace rooms
