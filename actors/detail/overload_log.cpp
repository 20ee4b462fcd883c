// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/overload_log.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/load_shedder.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/log.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <utility>
#include <vector>

namespace coppice::detail {

namespace {

/// Further receivers share one entry, because a dynamic supervisor's children are countless. They
/// must not displace the groups and guards.
constexpr std::size_t max_actor_entries = 1'000, max_overload_entries = 10'000;
constexpr tick overload_ends_after = static_cast<tick>(load_shedder::calm);

bool is_group(const cell& x) { return x.type().forwards && x.type().child_report; }

cell& reporter_of(cell& receiver) {
  cell& x = topmost_owner(receiver);
  return x.parent() && is_group(*x.parent()) ? *x.parent() : x;
}

}  // namespace

struct overload_log::entry {
  entry(core& home, const std::string& path, bool shared)
      : health(home.health, {path, "is overloaded", shared}),
        overloaded(home.metrics.own(metric_kind::gauge, "coppice_overloaded",
                                    "1 while a group or an actor sheds requests.",
                                    {{"group", path}})) {
    constexpr std::array names{"optional", "normal", "critical"};
    for (std::size_t i = 0; i < names.size(); ++i)
      shed[i] = &home.metrics.own(metric_kind::counter, "coppice_shed_total",
                                  "Requests refused because of overload, without being executed.",
                                  {{"group", path}, {"priority", names[i]}});
  }

  health_signal health;
  metric_series& overloaded;
  std::array<metric_series*, 3> shed{};  ///< by priority
  std::atomic<tick> last_refusal{0};
  std::atomic<std::uint64_t> refusals{0};  ///< in this overload; zero: there is none
  // Protected by the mutex:
  cell_ptr reporter;
  tick began = 0;
};

/// Logged by `advance` without any lock, because an observer may send the record to an actor.
struct overload_log::change {
  cell_ptr reporter;
  std::string receiver{};  ///< empty: the overload has ended
  std::uint64_t refusals = 0;
  tick duration = 0;

  void write() const {
    const auto write_record = [this](log_level level, std::string_view text,
                                     std::initializer_list<log_field> fields) {
      if (listens(*reporter, level)) log(*reporter, level, text, {fields.begin(), fields.size()});
    };
    if (receiver.empty())
      write_record(log_level::info, "the overload has ended",
                   {{"shed", refusals}, {"lasted", std::chrono::milliseconds{duration}}});
    else
      write_record(log_level::warning, "overloaded: shedding requests", {{"receiver", receiver}});
  }
};

overload_log::overload_log() = default;
overload_log::~overload_log() = default;

overload_log::entry& overload_log::entry_for(cell& receiver) {
  const cell& reporter = reporter_of(receiver);
  std::string path = reporter.path();
  const std::lock_guard lock{mutex_};
  const std::size_t limit = reporter.type().forwards ? max_overload_entries : max_actor_entries;
  if (entries_.size() >= limit && !entries_.contains(path)) path = "other";
  std::unique_ptr<entry>& found = entries_[path];
  if (!found) found = std::make_unique<entry>(receiver.home(), path, is_group(reporter));
  return *found;
}

void overload_log::count_refusal(entry& of, cell& receiver, priority_level priority) {
  const tick now = receiver.now();
  of.shed.at(static_cast<std::size_t>(priority))->add(1);
  of.last_refusal.store(now, std::memory_order_relaxed);
  if (of.refusals.fetch_add(1, std::memory_order_relaxed) > 0) return;
  const std::lock_guard lock{mutex_};
  of.reporter = cell_ptr{&reporter_of(receiver)};
  of.began = now;
  of.overloaded.value = 1;
  of.health.raise();
  ++open_;
  unlogged_.push_back({of.reporter, receiver.path()});
  next_check_ = now;
  receiver.home().clock.arm(wake_, 0, now + 1, nullptr);  // wakes a clock that sleeps
}

void overload_log::log_changes(tick now) {
  std::unique_lock lock{mutex_};
  if (now < next_check_) return;
  end_calm_overloads(now);
  const std::vector<change> changes = std::exchange(unlogged_, {});
  lock.unlock();
  for (const change& each : changes) each.write();
}

void overload_log::end_calm_overloads(tick now) {
  next_check_ = now + overload_ends_after;
  cell* still_overloaded = nullptr;
  for (const auto& [path, e] : entries_) {
    if (!e->reporter) continue;
    const tick last = e->last_refusal.load(std::memory_order_relaxed);
    if (const tick end = last + overload_ends_after; end > now) {
      next_check_ = std::min(next_check_, end);
      still_overloaded = e->reporter.get();
      continue;
    }
    e->overloaded.value = 0;
    e->health.clear();
    --open_;
    unlogged_.push_back({.reporter = std::move(e->reporter),
                         .refusals = e->refusals.exchange(0, std::memory_order_relaxed),
                         .duration = last - e->began});
  }
  if (still_overloaded) still_overloaded->home().clock.arm(wake_, 0, next_check_, nullptr);
}

void overload_log::clear() {
  std::vector<cell_ptr> released;
  const std::lock_guard lock{mutex_};
  for (const auto& [path, e] : entries_) released.push_back(std::move(e->reporter));
  for (change& each : std::exchange(unlogged_, {})) released.push_back(std::move(each.reporter));
  open_ = 0;
}

}  // namespace coppice::detail
