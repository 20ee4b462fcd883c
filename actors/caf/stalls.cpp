// SPDX-License-Identifier: BSD-3-Clause
// Detects stalled handlers, and lists the running ones.
#include <coppice/actors/caf/own_thread_private.hpp>
#include <coppice/actors/caf/worker_private.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// The cell in a slice, its step count, and whether it was already seen in this slice.
struct slice_sample {
  cell* in;
  std::uint64_t steps;
  bool same;

  slice_sample(const slice_mark& mark, std::uint64_t slice, const handler_watch& watched)
      : in(mark.running.load(std::memory_order_seq_cst)),
        steps(in ? in->handled() + mark.signal_count.load(std::memory_order_relaxed) : 0),
        same(in && watched.in == in && watched.slice == slice && watched.steps == steps) {}
};

stall stall_of(const slice_mark& mark, const cell& in, tick running, bool on_worker) {
  const event_type* event = mark.event.load(std::memory_order_relaxed);
  return {in.path(), event ? std::string{event->type_name} : std::string{},
          std::chrono::milliseconds{running}, on_worker};
}

/// A handler counts a little early, so that all nodes know of it when its caller retries. One
/// without a request counts after a minute, unless its actor has a thread for blocking.
bool has_outlived_request(const slice_mark& mark, const cell& in, tick since, tick now,
                          bool owns_thread) {
  constexpr tick lead = 50, shortest = 250, without_request = 60'000;
  const event_type* const event = mark.event.load(std::memory_order_relaxed);
  const tick deadline = event && event->request ? mark.deadline_of(in.handled()) : 0;
  if (deadline == 0) return !owns_thread && now - since >= without_request;
  return now - since >= shortest && now >= deadline - lead;
}

}  // namespace

/// Calls `look(runner, mark, number of the slice, watched)` for each thread that is in a slice. No
/// cell's memory is freed during the call.
template <class F>
void scheduler::each_slice(F look) {
  std::lock_guard own_lock{own_guard_};
  std::lock_guard lock{inspection::guard};
  inspection::under_way.fetch_add(1, std::memory_order_seq_cst);
  for (std::size_t i = 0; i < count_.load(std::memory_order_acquire); ++i) {
    worker& w = *workers_[i].load(std::memory_order_acquire);
    const std::uint64_t epoch = w.epoch.load(std::memory_order_relaxed);
    if (epoch & 1) look(runner::worker, w.mark, epoch, w.watched);
  }
  guests_->each([&](guest& g) {
    if (g.inside.load(std::memory_order_acquire))
      look(runner::guest, g.mark, static_cast<std::uint64_t>(g.since.load()), g.watched);
  });
  for (const auto& [x, thread] : own_threads_)
    look(runner::own_thread, thread->mark, 0, thread->watched);
  inspection::under_way.fetch_sub(1, std::memory_order_seq_cst);
}

/// Threads are sampled between two checks. So no lock is held meanwhile, and the second check
/// confirms that each sample belongs to the same handler.
void scheduler::look_for_stalls() {
  usage_by_thread samples = check_handlers({});
  if (samples.empty()) return;
  for (auto& [thread, usage] : samples) usage = usage_of_thread(thread);
  check_handlers(samples);
}

/// To avoid reading the clock for each event, a handler counts as stuck if its thread has made no
/// step between two checks. Returns the threads that need a sample.
scheduler::usage_by_thread scheduler::check_handlers(const usage_by_thread& samples) {
  usage_by_thread wanted;
  std::vector<stall> late;
  const tick now = home_.clock.read();  // must precede the checks to affect them
  each_slice([&](runner by, const slice_mark& mark, std::uint64_t slice, handler_watch& watched) {
    const slice_sample seen{mark, slice, watched};
    const bool owns_thread = by == runner::own_thread;
    stall_meter& meter = watched.meter;
    if (!seen.same) {
      watched = {seen.in, slice, seen.steps, home_.clock.read(), false};
      meter = {options_.stall_limit, owns_thread};
      return;
    }
    const std::chrono::milliseconds running{now - watched.since};
    if (meter.needs_sample(running)) {
      if (starvation_.is_under_way(now) && is_library_type(seen.in->type().name))
        meter.allow_for_lock_waits();
      if (const auto sample = samples.find(mark.thread); sample != samples.end())
        meter.on_sample(running, sample->second);
      else wanted.try_emplace(mark.thread);
    }
    if (running < options_.stall_limit) return;
    // A group should prefer its other replicas even if this one only waits for a core.
    seen.in->note_stall(meter.is_stalled() &&
                        has_outlived_request(mark, *seen.in, watched.since, now, owns_thread));
    if (owns_thread) return;
    if (meter.is_starved()) starvation_.on_starved_handler(now);
    if (meter.is_stalled() && !std::exchange(watched.reported, true) && options_.watch)
      late.push_back(stall_of(mark, *seen.in, running.count(), by == runner::worker));
  });
  for (const stall& each : late) options_.watch->on_stall(each);
  return wanted;
}

/// Includes starved handlers, because a node whose workers make no progress is not live either way.
std::vector<stall> scheduler::stalls() {
  std::vector<stall> found;
  const tick now = home_.clock.read();
  each_slice(
      [&](runner by, const slice_mark& mark, std::uint64_t slice, const handler_watch& watched) {
        const slice_sample seen{mark, slice, watched};
        if (seen.same && now - watched.since >= options_.stall_limit.count())
          found.push_back(stall_of(mark, *seen.in, now - watched.since, by == runner::worker));
      });
  return found;
}

std::vector<stalled_handler> scheduler::stalled_handlers() {
  std::vector<stalled_handler> found;
  const tick now = home_.clock.read();
  each_slice(
      [&](runner by, const slice_mark& mark, std::uint64_t slice, const handler_watch& watched) {
        const slice_sample seen{mark, slice, watched};
        const bool owns_thread = by == runner::own_thread;
        if (!seen.same || !watched.meter.is_stalled() ||
            (owns_thread && is_library_type(seen.in->type().name)))
          return;
        found.push_back({stall_of(mark, *seen.in, now - watched.since, by == runner::worker),
                         mark.thread, seen.in, seen.in->handled(),
                         has_outlived_request(mark, *seen.in, watched.since, now, owns_thread)});
      });
  return found;
}

std::vector<stalled_handler> stalled_handlers(core& home) {
  auto* const threads = dynamic_cast<scheduler*>(home.scheduler);
  return threads ? threads->stalled_handlers() : std::vector<stalled_handler>{};
}

std::uint64_t scheduler::count_starvation_episodes() const {
  const std::lock_guard lock{inspection::guard};
  return starvation_.count();
}

std::uint64_t count_starvation_episodes(core& home) {
  const auto* const threads = dynamic_cast<scheduler*>(home.scheduler);
  return threads ? threads->count_starvation_episodes() : 0;
}

std::vector<std::string> scheduler::running() {
  std::vector<std::string> found;
  each_slice([&](runner, const slice_mark& mark, std::uint64_t, const handler_watch&) {
    if (const cell* x = mark.running.load(std::memory_order_seq_cst)) found.push_back(x->path());
  });
  return found;
}

void scheduler::guest_list::enter(guest& x) {
  std::lock_guard lock{guard_};
  all_.push_back(&x);
}

void scheduler::guest_list::leave(guest& x) {
  std::lock_guard lock{guard_};
  std::erase(all_, &x);
}

bool scheduler::guest_list::all_out() {
  bool out = true;
  each([&](const guest& g) { out = out && !g.inside.load(std::memory_order_seq_cst); });
  return out;
}

}  // namespace coppice::detail
