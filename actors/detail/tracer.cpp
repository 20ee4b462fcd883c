// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/tracer.hpp>

#include <utility>

#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

void tracer::configure(double sample, std::uint64_t seed,
                       std::shared_ptr<span_sink> sink) noexcept {
  const std::lock_guard lock{mutex_};
  sample_ = sample;
  random_ = seed;
  sink_ = std::move(sink);
}

void tracer::close() noexcept {
  const std::lock_guard lock{mutex_};
  closed_ = true;
  sink_ = nullptr;
}

std::chrono::steady_clock::time_point tracer::now() const noexcept { return home_.time(); }

/// SplitMix64 (Steele, Lea and Flood, 2014).
std::uint64_t tracer::new_id() noexcept {
  constexpr std::uint64_t golden_gamma = 0x9e3779b97f4a7c15;
  std::uint64_t x = random_.fetch_add(golden_gamma, std::memory_order_relaxed) + golden_gamma;
  x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
  x = (x ^ x >> 27) * 0x94d049bb133111eb;
  x ^= x >> 31;
  return x != 0 ? x : 1;
}

bool tracer::draw_sample() noexcept {
  return sample_ > 0 && static_cast<double>(new_id() >> 11) * 0x1p-53 < sample_;
}

bool tracer::admit_forced() noexcept {
  const std::lock_guard lock{mutex_};
  return forced_.admit(std::chrono::milliseconds{home_.clock.now()}).has_value();
}

owned_span tracer::enter(const std::optional<trace_context>& caller, span_kind kind) {
  if (!caller || caller->trace == trace_id{}) return resume(caller, kind);
  trace_context from = *caller;
  from.sampled = caller->sampled && (draw_sample() || admit_forced());
  if (caller->sampled && !from.sampled) from.parent = new_id();  // W3C Trace Context, 3.4
  return resume(from, kind);
}

owned_span tracer::resume(const std::optional<trace_context>& sender, span_kind kind) {
  trace_context from = sender.value_or(trace_context{});
  if (from.trace == trace_id{}) {
    if (draw_sample()) from = {{new_id(), new_id()}, 0, true, 0, from.deferral};
    else if (!from.deferral) return {};
  }
  owned_span x{new trace_span{shared_from_this(), from}};
  x->entry_kind = x->record.kind = kind;
  return x;
}

owned_span tracer::stopwatch() { return owned_span{new trace_span{shared_from_this(), {}}}; }

void tracer::finish(trace_span& x) noexcept {
  const std::lock_guard lock{mutex_};
  if (closed_) return;
  const auto end = now();
  if (x.turn_times && x.begun)
    x.turn_times->observe(std::chrono::duration<double>(end - *x.begun).count());
  if (!x.origin.sampled || !sink_) return;
  span_record r = std::move(x.record);
  r.trace = x.origin.trace;
  r.id = x.id != 0 ? x.id : new_id();
  r.parent = x.origin.parent;
  r.duration = end - x.sent;
  r.start = home_.wall_time() - r.duration;
  r.wait = x.begun.value_or(end) - x.sent;
  r.commit = end - x.handled.value_or(end);
  sink_->add(std::move(r));
}

}  // namespace coppice::detail
