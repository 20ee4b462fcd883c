// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>
#include <coppice/runtime/store/pacing_private.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string_view>

/// The shell around `store::pacing`; see docs/internals/background.md.
namespace coppice::detail {

class paced_job;

/// What the background jobs of one actor system share. Thread-safe.
class background_work {
 public:
  static background_work& of(core& home);

  /// The service itself uses the store.
  void note_request(tick now) noexcept {
    if (last_request_.load(std::memory_order_relaxed) != now)
      last_request_.store(now, std::memory_order_relaxed);
  }
  /// See `engine::rows_per_transaction`.
  void limit_changes(std::size_t shard, std::size_t rows) { rows_per_change_.at(shard) = rows; }
  /// Sets `coppice_background_overdue_seconds`. The reader of the metrics calls this, so that the
  /// age also rises while a job is stuck.
  void update_gauges(core& home);

  /// The earliest expiry that `expect_key_expiry` has announced, until that time has come.
  std::atomic<std::int64_t> announced_expiry{std::numeric_limits<std::int64_t>::max()};

 private:
  friend class paced_job;
  store::pacing::demand demand(core& home) const;

  std::atomic<tick> last_request_{std::numeric_limits<tick>::min()};
  std::array<std::atomic<std::size_t>, store::max_shards> rows_per_change_{};
  std::mutex mutex_;
  std::array<store::pacing::time_share, store::max_shards> shares_;
  std::map<std::string_view, std::set<const paced_job*>> jobs_;  ///< by task
};

/// One job on one shard. For one thread at a time.
///
///     const std::uint32_t rows = job.begin_page(paced_job::writes);
///     ...  // delete that many rows, and wait for the commit
///     const auto pause = job.end_page(rows);
class paced_job {
 public:
  /// Each has its own page size.
  enum page_kind : std::uint8_t { reads, writes };

  /// `task` is the metric's label, and must be a constant. Empty: the job has no metric.
  paced_job(core& home, std::size_t shard, std::string_view task = {});
  ~paced_job();
  paced_job(const paced_job&) = delete;
  paced_job& operator=(const paced_job&) = delete;

  /// The oldest work that is not done yet counts as overdue from this time on.
  void due_at(tick time) noexcept { due_ = time; }
  void nothing_due() noexcept { due_ = never; }
  bool has_work() const noexcept { return due_ != never; }

  /// The most rows that the next page may have.
  std::uint32_t page_rows(page_kind kind) const noexcept { return sizes_[kind].rows(); }
  /// The most rows for one of a page's changes. Only etcd has such a limit.
  std::size_t rows_per_change() const noexcept;

  /// Returns `page_rows`.
  std::uint32_t begin_page(page_kind kind) noexcept;
  /// Returns the pause before the next page. A job with pages of a fixed size omits `rows`.
  std::chrono::milliseconds end_page(std::size_t rows = 0);

 private:
  friend class background_work;
  static constexpr tick never = std::numeric_limits<tick>::max();
  std::chrono::milliseconds overdue() const noexcept;

  core& home_;
  const std::shared_ptr<background_work> all_;
  const std::size_t shard_;
  const std::string_view task_;
  std::array<store::pacing::page_size, 2> sizes_;  ///< by kind
  page_kind kind_ = reads;
  store::pacing::time_point began_{};
  std::atomic<tick> due_{never};
};

}  // namespace coppice::detail
