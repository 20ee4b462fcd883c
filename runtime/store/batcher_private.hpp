// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/delivery.hpp>
#include <coppice/runtime/store/group_commit_private.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/locked_changes_private.hpp>
#include <coppice/runtime/store/request_timer_private.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace coppice::store {

/// Sent by the batcher to itself, to run after the messages that are already in its mailbox.
struct work_now {};
struct probe_due {};

/// An actor that wraps a database. It blocks, so it has its own thread. The changes that wait in
/// its mailbox are written as one batch.
///
/// While the database is unavailable, all requests wait and are then retried. A change that had
/// already been written fails its version check, and the caller recognises its own write by the
/// record's content.
///
/// A row that another transaction has locked delays only the changes and reads of that row. The
/// batcher halves a refused batch until it has found the change, and retries that one separately.
class batcher : public actor<change, look, work_now, probe_due> {
 public:
  using opener = std::function<result<std::unique_ptr<database>>(std::stop_token)>;

  /// `open` is called at the start, and again after an error.
  batcher(opener open, std::shared_ptr<health> state);
  /// Takes a file that is already open, so that errors in it are reported before the actor starts.
  batcher(std::shared_ptr<sqlite_file> file, std::shared_ptr<health> state);

  void started();
  void on(change c, reply_slot<written> slot);
  void on(look l, reply_slot<record> slot);
  void on(const work_now&);
  void on(const probe_due&);

 private:
  /// The maximum batch size: a few milliseconds of work for a disk.
  static constexpr std::size_t max_batch_size = 4'096;
  /// The backoff between connection attempts, and between the attempts of a locked change.
  static constexpr std::chrono::milliseconds first_pause{10}, longest_pause{500};

  /// A read of a row that one of the `locked_` changes writes.
  struct blocked_read {
    look what;
    reply_slot<record> slot;
    std::chrono::steady_clock::time_point arrived;
  };

  void gather();
  void work();
  void send_later(std::chrono::steady_clock::time_point attempted_at);
  void drop_late_reads();
  result<void> open();
  void check_marker(const record& found);
  result<std::vector<written>> commit(std::size_t& count);
  result<std::vector<written>> write_leading(std::size_t count);
  result<std::vector<written>> write_marker_apart();
  bool write();
  void answer_leading(std::size_t count, const result<std::vector<written>>& done);
  locked_changes::entry take_leading();
  bool retry_locked();
  void set_blocked_reads_aside();
  void resume_blocked_reads();
  bool read();
  result<std::vector<record>> fetch(std::span<const look> looks);
  bool handle_failure(const error& why);
  void report_available();
  std::chrono::steady_clock::time_point note_blocked(std::chrono::steady_clock::time_point since);
  std::chrono::steady_clock::time_point arrival_time();

  const opener open_;
  const std::shared_ptr<health> health_;
  /// A file that was moved or deleted stays open: its descriptors may be the only copy of the data.
  bool is_file_ = false;
  std::uint64_t first_number_ = 0;  ///< of this node's requests, once it is admitted
  std::shared_ptr<database> all_;  ///< null: it must be opened again after an error
  std::chrono::milliseconds pause_ = first_pause;
  group_commit group_commit_;
  rewind_detector rewinds_;
  tombstone_sweeper sweeper_;
  std::vector<change> changes_;
  std::vector<reply_slot<written>> written_;
  std::vector<look> looks_;
  std::vector<reply_slot<record>> read_;
  std::vector<record> read_with_write_;  ///< for the leading `looks_`, from `write` to `read`
  locked_changes locked_;  ///< all arrived before `changes_`
  std::vector<blocked_read> blocked_reads_;
  std::optional<detail::delivery> answers_;  ///< wakes recipients after all replies are sent
  request_timer commit_timer_, read_timer_;
  arrival_times in_mailbox_;  ///< see `note_blocked`
};

}  // namespace coppice::store
