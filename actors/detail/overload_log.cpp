// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/overload_log.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/load_shedder.hpp>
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

/// Further receivers share one entry: the children of a dynamic supervisor are countless.
constexpr std::size_t max_overload_entries = 1'000;
constexpr tick overload_ends_after = static_cast<tick>(load_shedder::calm);

bool is_group(const cell& x) { return x.type().forwards && x.type().child_report; }

cell& reporter_of(cell& receiver) {
  return receiver.parent() && is_group(*receiver.parent()) ? *receiver.parent() : receiver;
}

void log_overload(const cell& at, log_level level, std::string_view text,
                  std::initializer_list<log_field> fields) {
  if (listens(at, level)) log(at, level, text, {fields.begin(), fields.size()});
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

overload_log::overload_log() = default;
overload_log::~overload_log() = default;

overload_log::entry& overload_log::entry_for(cell& receiver) {
  const cell& reporter = reporter_of(receiver);
  std::string path = reporter.path();
  const std::lock_guard lock{mutex_};
  if (entries_.size() >= max_overload_entries && !entries_.contains(path)) path = "other";
  std::unique_ptr<entry>& found = entries_[path];
  if (!found) found = std::make_unique<entry>(receiver.home(), path, is_group(reporter));
  return *found;
}

void overload_log::count_refusal(entry& of, cell& receiver, priority_level priority,
                                 double interval) {
  const tick now = receiver.now();
  of.shed.at(static_cast<std::size_t>(priority))->add(1);
  of.last_refusal.store(now, std::memory_order_relaxed);
  if (of.refusals.fetch_add(1, std::memory_order_relaxed) > 0) return;
  const std::lock_guard lock{mutex_};
  of.reporter = cell_ptr{&reporter_of(receiver)};
  of.began = now;
  of.overloaded.value = 1;
  of.health.raise();
  if (open_++ == 0) next_end_ = now + overload_ends_after;
  // The deadline also wakes a clock that sleeps.
  receiver.home().clock.arm(0, now + overload_ends_after, of.reporter.get());
  log_overload(
      *of.reporter, log_level::warning, "overloaded: shedding requests",
      {{"receiver", receiver.path()}, {"time_per_request", log_field::milliseconds{interval}}});
}

void overload_log::end_calm_overloads(tick now) {
  std::vector<cell_ptr> released;  // after the lock, because a cell may be destroyed
  const std::lock_guard lock{mutex_};
  if (now < next_end_) return;
  next_end_ = now + overload_ends_after;
  for (const auto& [path, e] : entries_) {
    if (!e->reporter) continue;
    const tick last = e->last_refusal.load(std::memory_order_relaxed);
    if (const tick end = last + overload_ends_after; end > now) {
      next_end_ = std::min(next_end_, end);
      continue;
    }
    e->overloaded.value = 0;
    e->health.clear();
    --open_;
    log_overload(*e->reporter, log_level::info, "the overload has ended",
                 {{"shed", e->refusals.exchange(0, std::memory_order_relaxed)},
                  {"lasted", std::chrono::milliseconds{last - e->began}}});
    released.push_back(std::move(e->reporter));
  }
  for (const auto& [path, e] : entries_)
    if (e->reporter) return e->reporter->home().clock.arm(0, next_end_, e->reporter.get());
}

void overload_log::clear() {
  std::vector<cell_ptr> released;
  const std::lock_guard lock{mutex_};
  for (const auto& [path, e] : entries_) released.push_back(std::move(e->reporter));
  open_ = 0;
}

}  // namespace coppice::detail
