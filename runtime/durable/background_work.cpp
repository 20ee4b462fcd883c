// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/background_work_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Reading a row in key order costs far less than writing one.
std::array<store::pacing::page_size, 2> initial_page_sizes(const internal_limits& limits) {
  constexpr std::uint32_t fewest_read = 128, fewest_written = 8, reads_per_write = 10;
  return {{{fewest_read, reads_per_write * limits.background_rows},
           {fewest_written, limits.background_rows}}};
}

}  // namespace

background_work& background_work::of(core& home) { return *durable_registry::of(home).background; }

store::pacing::demand background_work::demand(core& home) const {
  constexpr tick idle_after_ms = 1'000;
  if (last_request_ > home.clock.now() - idle_after_ms) return store::pacing::demand::busy;
  return durable_registry::has_other_writers(home) ? store::pacing::demand::unknown
                                                   : store::pacing::demand::idle;
}

void background_work::update_gauges(core& home) {
  const std::lock_guard lock{mutex_};
  for (const auto& [task, jobs] : jobs_) {
    std::chrono::milliseconds longest{0};
    for (const paced_job* const job : jobs) longest = std::max(longest, job->overdue());
    home.metrics
        .own(metric_kind::gauge, "coppice_background_overdue_seconds",
             "For how long the oldest work of a background job has been overdue.", {{"task", task}})
        .value = std::chrono::duration<double>{longest}.count();
  }
}

paced_job::paced_job(core& home, std::size_t shard, std::string_view task)
    : home_(home),
      all_(durable_registry::of(home).background),
      shard_(shard),
      task_(task),
      sizes_(initial_page_sizes(context_of(home).limits)) {
  const std::lock_guard lock{all_->mutex_};
  if (!task_.empty()) all_->jobs_[task_].insert(this);
}

paced_job::~paced_job() {
  const std::lock_guard lock{all_->mutex_};
  if (!task_.empty()) all_->jobs_[task_].erase(this);
}

std::chrono::milliseconds paced_job::overdue() const noexcept {
  const tick now = home_.clock.now();
  return std::chrono::milliseconds{now - std::min(due_.load(), now)};
}

std::size_t paced_job::rows_per_change() const noexcept {
  const std::size_t limit = all_->rows_per_change_[shard_];
  return limit == 0 ? std::numeric_limits<std::size_t>::max() : limit;
}

std::uint32_t paced_job::begin_page(page_kind kind) noexcept {
  kind_ = kind;
  began_ = home_.time();
  return page_rows(kind);
}

std::chrono::milliseconds paced_job::end_page(std::size_t rows) {
  // The age of a damaged row may not fit nanoseconds.
  const auto behind = std::min<std::chrono::milliseconds>(overdue(), std::chrono::years{1});
  store::pacing::page last{began_, home_.time(), rows, all_->demand(home_), behind};
  const std::lock_guard lock{all_->mutex_};
  last.overlaps = all_->shares_[shard_].has_page_after(began_);
  sizes_[kind_].on_page(last);
  // The share remembers the rest of a millisecond.
  return std::chrono::floor<std::chrono::milliseconds>(all_->shares_[shard_].on_page(last));
}

}  // namespace coppice::detail
