// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deletion_checker.hpp"
#include "plan.hpp"

#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>

/// A service that stores every kind of row, in two builds. Only the new one has an index.
namespace cleanup {

/// What the handlers and operators have done, whether or not it was committed.
struct history {
  deletion_checker* checker = nullptr;
  std::uint64_t last_id = 0;  ///< of lives and messages
  std::set<std::uint64_t> erased_lives{};
  std::multiset<std::string> keys_being_erased{};  ///< by operators; a failed command stays
  std::set<std::pair<std::string, std::uint64_t>> handled{};  ///< queues and messages
  std::map<std::string, int> rings{};  ///< by shelf
};

inline constexpr int colours = 3, slot_count = 6;
inline constexpr std::uint64_t log_entries = 16;
inline constexpr milliseconds recent_age = 1500ms;

/// A shelf's *life* lasts from its first change until it is erased.
struct shelf_v1 {
  std::uint64_t life = 0, changes = 0;
  int colour = 0;
  std::uint32_t slots = 0;  ///< a bit for each row of the table
  std::uint64_t logged = 0;
};
struct shelf_v2 {
  std::uint64_t life = 0, changes = 0;
  int colour = 0;
  std::uint64_t slots = 0, logged = 0;

  static constexpr int schema_version = 2;
  using previous_version = shelf_v1;
  static shelf_v2 upgrade(const shelf_v1& x) {
    return {x.life, x.changes, x.colour, x.slots, x.logged};
  }
  static shelf_v1 downgrade(const shelf_v2& x) {
    return {x.life, x.changes, x.colour, static_cast<std::uint32_t>(x.slots), x.logged};
  }
};

/// The value of every row.
struct stamp_v1 {
  std::uint64_t life = 0, changes = 0;
};
struct stamp_v2 {
  std::uint64_t life = 0, changes = 0;
  bool is_converted = false;

  static constexpr int schema_version = 2;
  using previous_version = stamp_v1;
  static stamp_v2 upgrade(const stamp_v1& x) { return {x.life, x.changes, true}; }
  static stamp_v1 downgrade(const stamp_v2& x) { return {x.life, x.changes}; }
};

enum class action : std::uint8_t {
  append,
  fill_slot,
  clear_slot,
  paint,
  erase,
  erase_and_create,
  remind_once,
  remind_often,
  cancel_reminders,
  touch_neighbour,
  start_jobs,
  inspect
};

struct edit {
  static constexpr std::string_view name = "cleanup.edit";
  std::string shelf;
  action what = action::append;
  std::uint32_t number = 0;  ///< random
  std::string request{};
  static constexpr auto key = &edit::shelf;
  static constexpr auto idempotency_key = &edit::request;
  using reply = done;
};
struct touch {
  static constexpr std::string_view name = "cleanup.touch";
  std::uint64_t id = 0;
  std::string shelf;
  static constexpr auto key = &touch::shelf;
  using reply = done;
};
struct ring {
  static constexpr std::string_view name = "cleanup.ring";
  std::uint64_t until_change = 0;  ///< a periodic reminder then cancels itself
  using reply = done;
};
/// It has no key, so that a partition's messages finish in any order.
struct job {
  static constexpr std::string_view name = "cleanup.job";
  std::uint64_t id = 0;
  using reply = done;
};

template <class State, class Stamp>
class shelf : public durable<State, edit, touch, ring> {
 public:
  static constexpr journal<Stamp> log{.name = "log", .max_entries = log_entries};
  static constexpr journal<Stamp> recent{.name = "recent", .max_age = recent_age};
  static constexpr table<int, Stamp> slots{.name = "slots"};
  static constexpr auto collections = std::tuple{log, recent, slots};

  explicit shelf(history* seen) : seen_(*seen) {}

  task<done> on(const edit& e) {
    if (e.what == action::inspect) {
      auto inspecting = inspect();
      co_await inspecting;
    } else {
      apply(e);
    }
    co_return done{};
  }
  done on(const touch& t) {
    seen_.handled.emplace("shelves.inbox", t.id);
    append(1);
    return {};
  }
  /// Some periodic reminders use up their attempts before they succeed.
  result<done> on(const ring& r) {
    if (r.until_change % 4 == 0 && ++seen_.rings[this->key()] % 4 != 0) return fail("not now");
    if (next_stamp().changes >= r.until_change) cancel_reminder(*this, "often");
    return done{};
  }

 private:
  Stamp next_stamp() {
    State& own = this->change();
    if (own.life == 0) own.life = ++seen_.last_id;
    return {own.life, ++own.changes};
  }
  void append(std::uint32_t count) {
    recent.append(*this, next_stamp());
    for (; count > 0; --count) this->change().logged = log.append(*this, next_stamp());
  }
  void fill(int slot) {
    slots.put(*this, slot, next_stamp());
    this->change().slots |= 1U << slot;
  }
  void end_life() {
    seen_.erased_lives.insert(this->state().life);
    this->erase();
  }

  void apply(const edit& e) {
    const int slot = static_cast<int>(e.number % slot_count);
    if (e.what == action::erase) return end_life();
    const std::uint64_t changes = next_stamp().changes;
    switch (e.what) {
      case action::append: return append(1 + e.number % 12);
      case action::fill_slot: return fill(slot);
      case action::clear_slot:
        this->change().slots &= ~(1U << slot);
        return slots.erase(*this, slot);
      case action::paint: this->change().colour = slot % colours; return;
      case action::erase_and_create:
        end_life();
        fill(slot);
        return append(2);
      case action::remind_once:
        return remind_after(*this, "once", milliseconds{e.number % 1'500}, ring{UINT64_MAX});
      case action::remind_often: return remind_every(*this, "often", 300ms, ring{changes + 3});
      case action::cancel_reminders:
        cancel_reminder(*this, "once");
        cancel_reminder(*this, "often");
        return;
      case action::touch_neighbour:
        return deliver(*this, own_group<touch>(*this),
                       touch{++seen_.last_id, std::to_string(slot)});
      case action::start_jobs:
        for (int i = 0; i <= slot; ++i)
          deliver(*this, find_group<job>(*this, "jobs"), job{++seen_.last_id});
        return;
      case action::erase:
      case action::inspect: return;
    }
  }

  /// The rows must be those that the state lists.
  task<> inspect() {
    auto reading = log.read(*this);
    const auto page = co_await reading;
    auto scanning = slots.scan(*this);
    const auto filled = co_await scanning;
    const State& own = this->state();
    std::uint64_t found = 0;
    for (const auto& row : filled.rows)
      if (row.value.life == own.life) found |= 1U << row.key;
    if (found != own.slots || page.last != own.logged ||
        page.entries.size() < std::min(own.logged, log_entries))
      seen_.checker->report("the rows of the shelf " + this->key() + " do not match its state");
  }

  history& seen_;
};
using old_shelf = shelf<shelf_v1, stamp_v1>;
using new_shelf = shelf<shelf_v2, stamp_v2>;

/// One job in four always fails, and some others fail once or are slow.
class worker : public actor<interleaved<job>> {
 public:
  worker(history* seen, std::string queue) : seen_(*seen), queue_(std::move(queue)) {}

  task<result<done>> on(const job& j) {
    auto working = pause(j.id % 3 == 0 ? 150ms : 1ms);
    co_await working;
    if (j.id % 4 == 0 || (j.id % 5 == 0 && failed_.insert(j.id).second)) co_return fail("jammed");
    seen_.handled.emplace(queue_, j.id);
    co_return done{};
  }

 private:
  history& seen_;
  const std::string queue_;
  std::set<std::uint64_t> failed_;
};

}  // namespace cleanup
