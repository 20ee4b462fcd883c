// SPDX-License-Identifier: BSD-3-Clause
// One node sets the reminders and stops. Another node is measured on the same store, so that no
// actor is in memory.
#include "coppice_reminder_rows.hpp"

#include "coppice_nodes.hpp"
#include "scratch.hpp"

#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace coppice::bench {

namespace {

using std::chrono::system_clock;
using wall_ms = std::chrono::sys_time<std::chrono::milliseconds>;

constexpr std::uint64_t pending_actors = 100'000, reminders_per_actor = 10, sampled_actors = 100;
constexpr std::uint64_t burst_actors = 10'000;
constexpr std::uint64_t requests_in_flight = 512;
/// A multiple of the four polls in which a cluster node checks each group once.
constexpr auto idle_time = 8s;
/// Setting the reminders and restarting the node must fit into this.
constexpr auto burst_lead = 4s;
/// Longer than an inbox waits before its first retry.
constexpr auto duplicate_wait = 2s;

/// Sets `count` reminders, a day apart.
struct set_reminders {
  static constexpr std::string_view name = "bench.set_reminders";
  std::uint64_t of = 0, count = 0;
  std::int64_t first_due_ms = 0;
  static constexpr auto key = &set_reminders::of;
  using reply = done;
};
struct reminder_count {
  std::uint64_t pending = 0;
};
struct count_reminders {
  static constexpr std::string_view name = "bench.count_reminders";
  std::uint64_t of = 0;
  static constexpr auto key = &count_reminders::of;
  using reply = reminder_count;
};
struct time_is_up {
  static constexpr std::string_view name = "bench.time_is_up";
  std::uint64_t of = 0;
};
struct fired {
  std::uint64_t of = 0;
  system_clock::time_point handled_at;
};

struct auction_state {
  std::uint64_t firings = 0;
  std::string padding = std::string(100, 'x');
};

class auction : public durable<auction_state, set_reminders, count_reminders, time_is_up> {
 public:
  explicit auction(ref<fired> recorder) : recorder_(std::move(recorder)) {}

  done on(const set_reminders& s) {
    const wall_ms first{milliseconds{s.first_due_ms}};
    for (std::uint64_t i = 0; i < s.count; ++i)
      remind_at(*this, std::to_string(i), first + std::chrono::days{i}, time_is_up{s.of});
    return {};
  }
  reminder_count on(const count_reminders&) {
    std::uint64_t count = 0;
    while (has_reminder(*this, std::to_string(count))) ++count;
    return {count};
  }
  void on(const time_is_up& event) {
    ++change().firings;
    send(recorder_, fired{event.of, system_clock::now()});  // leaves after the commit
  }

 private:
  const ref<fired> recorder_;
};

struct firing {
  std::uint64_t of = 0;
  system_clock::time_point handled_at, committed_at;
};

/// Shared by the recorder and the main thread.
class firing_log {
 public:
  void add(const firing& one) {
    const std::lock_guard lock{mutex_};
    all_.push_back(one);
  }
  std::size_t size() const {
    const std::lock_guard lock{mutex_};
    return all_.size();
  }
  std::vector<firing> all() const {
    const std::lock_guard lock{mutex_};
    return all_;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<firing> all_;
};

class firing_recorder : public actor<fired> {
 public:
  explicit firing_recorder(firing_log* firings) : firings_(*firings) {}
  void on(const fired& event) { firings_.add({event.of, event.handled_at, system_clock::now()}); }

 private:
  firing_log& firings_;
};

ref<set_reminders> add_auctions(children& top, firing_log* firings) {
  const ref<fired> recorder =
      top.add<firing_recorder>({.id = "recorder", .capacity = 60'000}, firings);
  return top.keyed<auction>("auctions", recorder);
}

struct reminder_plan {
  std::uint64_t actors = 0, per_actor = 0;
  wall_ms first_due;
  std::chrono::milliseconds stagger{0};  ///< between the due times of consecutive actors
};
struct start_setting {};

class reminder_setter : public actor<start_setting> {
 public:
  reminder_setter(ref<set_reminders> to, const reminder_plan& plan, work* all)
      : to_(std::move(to)), plan_(plan), all_(*all) {}

  void started() { send_after(0ms, start_setting{}); }
  void on(const start_setting&) {
    for (std::uint64_t i = 0; i < requests_in_flight; ++i) ask_next();
  }

 private:
  void ask_next() {
    if (asked_ == plan_.actors) return;
    const wall_ms due = plan_.first_due + plan_.stagger * static_cast<std::int64_t>(asked_);
    ask(to_, set_reminders{asked_++, plan_.per_actor, due.time_since_epoch().count()}, 60s)
        .then([this](const result<done>& reply) {
          if (!reply) {
            all_.failed(reply.error().message());
            return stop();
          }
          if (++answered_ == plan_.actors) all_.done();
          else ask_next();
        });
  }

  const ref<set_reminders> to_;
  const reminder_plan plan_;
  work& all_;
  std::uint64_t asked_ = 0, answered_ = 0;
};

void store_reminders(const scratch& folder, const reminder_plan& plan) {
  firing_log firings;
  work all;
  node here{lone_node_options(folder), [&](children& top) {
              top.add<reminder_setter>({.id = "setter", .restart = temporary},
                                       add_auctions(top, &firings), plan, &all);
            }};
  here.start().value();
  all.wait();
}

wall_ms from_now(std::chrono::milliseconds delay) {
  return std::chrono::ceil<std::chrono::milliseconds>(system_clock::now()) + delay;
}

// ---- pending reminders -------------------------------------------------------------------------

struct idle_cost {
  double mib = 0, cpu_percent = 0;
};

/// Runs `measure` in a child process, so that it neither sees nor leaves freed memory.
idle_cost in_new_process(const std::function<idle_cost()>& measure) {
  int ends[2];
  check(::pipe(ends) == 0, "cannot create a pipe");
  idle_cost cost;
  const forked child{[&] {
    cost = measure();
    check(::write(ends[1], &cost, sizeof cost) == sizeof cost, "cannot write to the pipe");
  }};
  ::close(ends[1]);
  const bool has_result = ::read(ends[0], &cost, sizeof cost) == sizeof cost;
  ::close(ends[0]);
  check(has_result, "a child process failed; its error is on standard error");
  return cost;
}

/// Serves the store until this process ends.
void serve_store_on_thread(const std::string& file) {
  int never[2];
  check(::pipe(never) == 0, "cannot create a pipe");
  auto serving = std::make_unique<store::server>(store::sqlite_file::open(file, 10s).value(),
                                                 store::listen_at(store::socket_of(file)).value());
  std::thread{[serving = std::move(serving), stop = never[0]] {
    serving->run(stop).value();
  }}.detach();
}

void check_pending(node& here, std::uint64_t per_actor) {
  const auto auctions = here.find<count_reminders>("alpha:/bench/auctions").value();
  for (std::uint64_t i = 0; i < pending_actors; i += pending_actors / sampled_actors)
    check(here.outside().ask(auctions, count_reminders{i}, 30s).value().pending == per_actor,
          "actor " + std::to_string(i) + " does not have the reminders that it set");
}

/// Of a cluster node and its store, in which each actor has `per_actor` reminders.
idle_cost measure_idle_node(const scratch& folder, std::uint64_t per_actor) {
  const cluster_on_loopback cluster{{}};
  const far_node peer{cluster, "beta", [](children&) {}};
  return in_new_process([&] {
    serve_store_on_thread(folder.file());
    node_options options = cluster.options("alpha");
    options.data = folder.file();
    firing_log firings;
    node here{options, [&firings](children& top) { add_auctions(top, &firings); }};
    here.start().value();
    std::this_thread::sleep_for(1s);
    const double before = cpu_seconds();
    const stopwatch watch;
    std::this_thread::sleep_for(idle_time);
    const idle_cost cost{resident_bytes() / (1 << 20),
                         100 * (cpu_seconds() - before) / watch.seconds()};
    check_pending(here, per_actor);
    return cost;
  });
}

// ---- a burst -----------------------------------------------------------------------------------

void check_each_fired_once(const std::vector<firing>& all, wall_ms due) {
  std::vector<bool> has_fired(burst_actors);
  for (const firing& each : all) {
    const std::string subject = "the reminder of actor " + std::to_string(each.of);
    check(each.handled_at >= due, subject + " fired early");
    check(!has_fired.at(each.of), subject + " fired twice");
    has_fired[each.of] = true;
  }
  check(all.size() == burst_actors, "only " + std::to_string(all.size()) + " of " +
                                        std::to_string(burst_actors) + " reminders fired");
}

}  // namespace

void reminders_million(std::chrono::seconds) {
  const scratch full, empty;
  in_new_process([&full] {
    store_reminders(full, {pending_actors, reminders_per_actor, from_now(24h), 10ms});
    return idle_cost{};
  });
  const idle_cost with = measure_idle_node(full, reminders_per_actor);
  const idle_cost without = measure_idle_node(empty, 0);
  report("reminders_million", std::max(0.0, with.mib - without.mib), "MiB");
  report("reminders_million_cpu", std::max(0.0, with.cpu_percent - without.cpu_percent), "%");
  report("reminders_million_total_rss", with.mib, "MiB");
  report_reference("reminders_million_total_rss", without.mib, "MiB");
  report("reminders_million_total_cpu", with.cpu_percent, "%");
  report_reference("reminders_million_total_cpu", without.cpu_percent, "%");
}

void reminders_burst(std::chrono::seconds) {
  const scratch folder;
  const wall_ms due = from_now(burst_lead);
  store_reminders(folder, {burst_actors, 1, due});
  firing_log firings;
  node here{lone_node_options(folder), [&firings](children& top) { add_auctions(top, &firings); }};
  here.start().value();
  check(system_clock::now() < due,
        "the reminders were due before the node had restarted; run this row on a quieter machine");
  while (firings.size() < burst_actors && system_clock::now() < due + 60s)
    std::this_thread::sleep_for(50ms);
  std::this_thread::sleep_for(duplicate_wait);
  const std::vector<firing> all = firings.all();
  check_each_fired_once(all, due);
  report("reminders_burst", std::chrono::duration<double>(all.back().committed_at - due).count(),
         "s");
}

}  // namespace coppice::bench
