// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::detail {

/// Decides when a durable actor commits, and what the store's reply means. One request is in flight
/// at a time; turns that end meanwhile go into the next one. Pure.
///
///     idle        -> in flight     `begin`; in flight is checking, writing or deleting
///     in flight   -> idle          `on_reply`, unless it is a conflict; `on_equal_record`
///     in flight   -> backing_off   `on_disk_full`
///     idle        -> backing_off   `on_yield`
///     backing_off -> idle          `on_backoff_over`
///     idle        -> gathering     `try_gathering`
///     gathering   -> idle          `on_gathered`
///
/// After a conflict or a failure the incarnation ends, and the next one starts from the record.
class commit_state {
 public:
  enum class phase : std::uint8_t {
    idle,
    checking,  ///< a version check is in flight, for output of turns that changed nothing
    writing,
    deleting,
    backing_off,  ///< the disk is full, or another owner of the key gets a chance to commit
    gathering  ///< a write is due, and waits for the turns that are ready to run
  };
  enum class action : std::uint8_t {
    wait,
    release,  ///< the deferred output depends on nothing that is uncommitted
    check,
    write
  };
  enum class outcome : std::uint8_t {
    checked,
    written,
    conflict  ///< another process has written the record
  };
  /// Turns that may wait for the next commit: as many as a mailbox holds by default.
  static constexpr std::uint32_t max_waiting_turns = 10'000;

  /// `checks_reads`: see `on_shared`.
  explicit commit_state(bool checks_reads) noexcept : checks_reads_(checks_reads) {}

  // Events.
  void on_loaded(std::uint64_t version) noexcept;
  /// Another process may write the record, so read-only output needs a version check.
  void on_shared() noexcept { checks_reads_ = true; }
  /// The state differs from the record, and from the commit in flight.
  void on_changed() noexcept { dirty_ = true; }
  /// The record is to be rewritten without its cached replies. The actor is stopping, so a conflict
  /// no longer matters.
  void on_cleanup() noexcept { dirty_ = cleaning_up_ = true; }
  /// `max_waiting_kib` limits the size of the waiting turns' messages.
  void on_turn_ended(std::uint32_t message_kib = 0,
                     std::uint32_t max_waiting_kib = UINT32_MAX) noexcept {
    if (waiting_turns_ == 0) waiting_kib_ = 0;
    waiting_kib_ += message_kib;
    if (++waiting_turns_ == max_waiting_turns || waiting_kib_ >= max_waiting_kib) congested_ = true;
  }
  /// The next commit is as large as it should get.
  void on_commit_full() noexcept { congested_ = true; }
  /// The action `release` has been carried out.
  void on_released() noexcept;
  /// No further message is to be handled until the turns that have ended are committed.
  void drain() noexcept { replies_to_drain_ = phase_ == phase::checking || is_writing() ? 2 : 1; }
  /// A request has been sent. `what`: `checking`, `writing` or `deleting`.
  void begin(phase what) noexcept;
  /// `version` 0: the store has rejected the expected version.
  outcome on_reply(std::uint64_t version) noexcept;
  /// The store has rejected the expected version, but the record has the same state as before.
  void on_equal_record(std::uint64_t version) noexcept;
  /// Nothing was written.
  void on_disk_full() noexcept;
  /// The write that is due is delayed.
  void on_yield() noexcept { phase_ = phase::backing_off; }
  void on_backoff_over() noexcept { phase_ = phase::idle; }
  /// More turns are ready to run. True: the write that is due waits for them.
  bool try_gathering() noexcept {
    const bool waits = next(false) == action::write && !is_congested();
    if (waits) phase_ = phase::gathering;
    return waits;
  }
  void on_gathered() noexcept { phase_ = phase::idle; }
  void on_failure() noexcept { failed_ = true; }

  // Queries.
  action next(bool has_output) const noexcept {
    if (phase_ != phase::idle || failed_) return action::wait;
    if (is_dirty()) return action::write;
    return has_output && checks_reads_ ? action::check : action::release;
  }
  /// Whether nothing waits for the store.
  bool is_idle(bool has_output) const noexcept {
    return phase_ == phase::idle && !is_dirty() && !(has_output && checks_reads_);
  }
  phase current() const noexcept { return phase_; }
  bool is_dirty() const noexcept { return dirty_; }
  /// Whether the record holds all changes of the turns that have ended.
  bool is_committed() const noexcept { return !is_dirty() && !is_writing(); }
  bool is_loaded() const noexcept { return loaded_; }
  bool has_failed() const noexcept { return failed_; }
  bool is_cleaning_up() const noexcept { return cleaning_up_; }
  /// Whether further messages must stay in the mailbox until a commit succeeds.
  bool is_congested() const noexcept { return congested_ || replies_to_drain_ > 0; }
  /// The record's version as this incarnation knows it; 0: there is no record.
  std::uint64_t version() const noexcept { return version_; }

 private:
  bool is_writing() const noexcept { return phase_ == phase::writing || phase_ == phase::deleting; }

  bool checks_reads_;
  phase phase_ = phase::idle;
  std::uint8_t replies_to_drain_ = 0;
  // Each of these can hold in any phase.
  bool loaded_ = false, failed_ = false, dirty_ = false, cleaning_up_ = false, congested_ = false;
  std::uint32_t waiting_turns_ = 0, waiting_kib_ = 0;
  std::uint64_t version_ = 0;
};

}  // namespace coppice::detail
