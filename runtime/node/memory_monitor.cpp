// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/memory_monitor_private.hpp>

#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/actors/detail/pool.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/node/periodic_thread_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <malloc.h>
#include <sys/wait.h>

#include <string_view>
#include <utility>

namespace coppice::detail {

namespace {

bool has_child_processes() {
  siginfo_t unused{};
  return ::waitid(P_ALL, 0, &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/// By default, each thread's arena keeps freed blocks of up to 32 MiB, which is faster.
void return_large_blocks_at_once() {
  constexpr int large_bytes = 1 << 20;
  // NOLINTBEGIN(concurrency-mt-unsafe): glibc locks its main arena, and any old value is valid
  [[maybe_unused]] static const bool is_set = ::mallopt(M_MMAP_THRESHOLD, large_bytes) == 1 &&
                                              ::mallopt(M_TRIM_THRESHOLD, 2 * large_bytes) == 1;
  // NOLINTEND(concurrency-mt-unsafe)
}

/// The least that this node's partitions need to track their messages.
std::uint64_t backlog_bytes(const metric_registry& metrics) {
  // A message that awaits a retry also counts as waiting.
  constexpr std::pair<std::string_view, double> bytes_per_message[] = {
      {"coppice_queue_waiting", 80}, {"coppice_queue_aside", 200}, {"coppice_queue_dead", 50}};
  double sum = 0;
  for (const metric_reading& metric : metrics.read())
    for (const auto& [name, bytes] : bytes_per_message)
      if (metric.name == name)
        for (const metric_reading::sample& queue : metric.samples) sum += bytes * queue.value;
  return static_cast<std::uint64_t>(sum);
}

std::string describe_pressure(const memory_rules::verdict& of) {
  std::string text = "memory is low: " + std::to_string(of.usage.used >> 20) + " of " +
                     std::to_string(of.usage.limit >> 20) + " MiB are in use (the limit of " +
                     of.usage.source + "), so the node ";
  if (of.pressure == memory_pressure::moderate) return text + "passivates idle durable actors";
  text += of.pressure == memory_pressure::high
              ? "passivates idle keyed actors, including those that lose their state"
              : "refuses new requests";
  if (of.has_backlog)
    text += "; a backlog of stored messages takes much of it (see `coppice queue`)";
  return text + "; raise the limit or add nodes";
}

}  // namespace

memory_monitor::memory_monitor(core& home, node_log& log, memory_reader reader, hooks to_node)
    : home_(home),
      log_(log),
      hooks_(std::move(to_node)),
      buffers_(buffer_budget::of(home)),
      reader_(std::move(reader)),
      thread_(periodic_thread("coppice-limit", [this] { return step(); })) {
  const auto meter = [this](std::uint64_t limit) {
    const auto used = used_of(limit);
    if (used > limit / 2) return_large_blocks_at_once();
    // An allocator keeps what one thread has freed from the others, so it would fill the node.
    return used > limit / 4 * 3 && return_free_memory() ? used_of(limit) : used;
  };
  buffers_->set_meter(meter);
  home_.reserve->set_meter([this, meter] {
    const std::uint64_t limit = buffers_->limit_bytes();
    return memory_rules::largest_backlog_kib({limit, meter(limit).value_or(0)})
        .value_or(mailbox_reserve::any_backlog);
  });
}

memory_monitor::~memory_monitor() {
  buffers_->set_meter({});
  home_.reserve->set_meter({});
}

memory_reading memory_monitor::read() {
  const std::lock_guard lock{reading_};
  return reader_.read();
}

std::optional<std::uint64_t> memory_monitor::used_of(std::uint64_t limit) {
  std::optional<std::uint64_t> used;
  for (const memory_usage& each : read().limits)
    if (each.limit == limit) used = std::max(used.value_or(0), each.used);
  return used;
}

std::chrono::milliseconds memory_monitor::step() {
  if (home_.reserve->has_large_burst_ended()) is_trim_due_ = true;  // the pool keeps its envelopes
  if (is_trim_due_) return_free_memory();
  const clock::time_point now = clock::now();
  const bool is_scan_due = now >= next_scan_;
  if (is_scan_due) {
    next_scan_ = now + std::chrono::seconds{1};
    scan();
  }
  const memory_rules::verdict next = measure(!has_been_ready_ && hooks_.is_otherwise_ready());
  if (is_scan_due && next.delays_readiness() && next.has_backlog && hooks_.extend_start)
    hooks_.extend_start();
  const bool was_exhausted = is_exhausted_.exchange(next.is_exhausted);
  if (next.is_exhausted && !was_exhausted && hooks_.on_exhausted) hooks_.on_exhausted();
  return next.next_reading;
}

/// Updates what is too expensive for every reading.
void memory_monitor::scan() {
  const std::lock_guard lock{measuring_};
  // One more scan after the last child has ended empties the list.
  const bool had_children = std::exchange(has_children_, has_child_processes());
  if (had_children || has_children_) {
    const std::lock_guard reading{reading_};
    reader_.find_descendants();
  }
  backlog_ = home_.memory == memory_pressure::none ? 0 : backlog_bytes(home_.metrics);
}

memory_rules::verdict memory_monitor::measure(bool is_otherwise_ready) {
  // The reading that makes the node ready must include the child processes of its start.
  if (is_otherwise_ready && home_.memory != memory_pressure::critical) scan();
  const std::lock_guard lock{measuring_};
  const clock::time_point now = clock::now();
  memory_reading reading = read();
  reading.backlog = backlog_;
  reading.buffers = buffers_->held_bytes();
  reading.is_otherwise_ready = is_otherwise_ready;
  memory_rules::verdict next = rules_.decide(reading, now);
  if (home_.memory != next.pressure) home_.memory = next.pressure;  // workers read its cache line
  has_been_ready_ = next.has_been_ready;
  if (next.usage.limit != usage_.limit) {
    store::limit_page_caches(next.usage.limit / 8);
    home_.reserve->on_memory_limit(next.usage.limit);
  }
  buffers_->on_reading(next.usage.limit, next.usage.used);
  if (next.reclaims) {
    home_.reclaimers.run();
    is_trim_due_ = true;  // at the next step, when the actors have ended
  }
  report(next, now);
  if (when_ready_ && !next.delays_readiness()) std::exchange(when_ready_, {})();
  return next;
}

std::string memory_monitor::why_not_ready() {
  if (has_been_ready_) return {};
  const memory_rules::verdict now = measure(hooks_.is_otherwise_ready());
  return now.delays_readiness() ? describe_pressure(now) : "";
}

void memory_monitor::when_ready(std::function<void()> then) {
  scan();
  {
    const std::lock_guard lock{measuring_};
    when_ready_ = std::move(then);
  }
  measure(false);  // the caller may hold locks that `is_otherwise_ready` takes
}

/// This locks the allocators, so it may take only a twentieth of the time.
bool memory_monitor::return_free_memory() {
  const std::unique_lock lock{trimming_, std::try_to_lock};
  const clock::time_point start = clock::now();
  if (!lock || start < next_trim_) return false;
  trim_pool();
  ::malloc_trim(0);
  next_trim_ = start + 20 * (clock::now() - start);
  is_trim_due_ = false;
  return true;
}

/// The pressure can change many times a second, so operators see its recent peak.
void memory_monitor::report(const memory_rules::verdict& latest, clock::time_point now) {
  using weight = cluster_options::weight;
  const std::lock_guard lock{mutex_};
  usage_ = latest.usage;
  if (latest.pressure < peak_.pressure && now < peak_until_) return;
  peak_until_ = now + std::chrono::seconds{5};
  const memory_pressure previous = std::exchange(peak_, latest).pressure;
  if (latest.pressure == previous) return;
  if (latest.pressure >= memory_pressure::high) {
    log_.remark(weight::warning, describe_pressure(latest));
  } else if (previous >= memory_pressure::high) {
    log_.remark(weight::info, "the memory shortage has ended");
  } else if (latest.pressure == memory_pressure::moderate && now >= quiet_until_) {
    quiet_until_ = now + std::chrono::minutes{10};
    log_.remark(weight::info, describe_pressure(latest));
  }
}

std::string memory_monitor::problem() const {
  const std::lock_guard lock{mutex_};
  return peak_.pressure >= memory_pressure::high ? describe_pressure(peak_) : "";
}

void memory_monitor::add_metrics(std::vector<http::metric>& to) const {
  const auto add = [&to](const char* name, const char* help, auto value) {
    to.push_back(
        http::metric::of(name, help, http::metric_type::gauge, static_cast<double>(value)));
  };
  const std::lock_guard lock{mutex_};
  add("coppice_memory_limit_bytes", "The memory limit that the node is closest to.", usage_.limit);
  add("coppice_memory_used_bytes", "Memory that counts towards that limit.", usage_.used);
  add("coppice_memory_pressure",
      "Highest memory pressure in the last 5 s, from 0 (none) to 3 (requests are refused).",
      peak_.pressure);
}

}  // namespace coppice::detail
