// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstdint>
#include <vector>

namespace coppice::detail {

/// What an instance knows about its key's record. It travels with the state.
struct checkpoint_lineage {
  static constexpr std::uint64_t no_state = 0;  ///< the id of an absent or erased record
  static constexpr std::uint64_t no_header = 1;  ///< that of a durable actor's record

  std::uint64_t version = 0;
  /// The checkpoints that the state descends from, and that the record may hold: the last
  /// confirmed one, and those sent since. Empty: the state replaces any record.
  std::vector<std::uint64_t> ids{};
  bool is_behind = true;  ///< the record may lack a change
  bool needs_tombstone = false;  ///< a late write of a predecessor could create a deleted record
  bool has_lost = false;  ///< the instance has lost a conflict, and has not written since
};

/// Decides when one key's record is read, written and checked, and whether its instance is
/// outdated. Pure. At most one step is in flight. See docs/internals/in-memory.md.
class checkpoint_state {
 public:
  enum class step : std::uint8_t { none, read, snapshot, write, check };
  enum class verdict : std::uint8_t {
    keep,  ///< the instance continues
    restore  ///< the record's state replaces the instance's
  };
  static constexpr tick longest_retry_ms = 1'000;

  explicit checkpoint_state(tick period) noexcept : period_(period) {}

  // ---- events -----------------------------------------------------------------------------------
  /// The state has come from another node.
  void inherit(checkpoint_lineage from, tick now);
  void on_change(tick now) noexcept;
  /// A start needs the record.
  void want_load() noexcept { wants_load_ = true; }
  void want_check() noexcept { wants_check_ = is_known_; }
  /// Lets a rival that changes its state in each period write first.
  void give_way(tick now) noexcept { earliest_due_ = now + (2 * period_); }
  /// A change is written now.
  void hurry(tick now) noexcept;
  /// The incarnation has ended, so a snapshot that it owes will not come.
  void on_release(bool is_kept, tick now) noexcept;
  /// The state goes to another node. It is still written when that is due, as a checkpoint that
  /// the successor knows. `id`: from `next_id`, or `no_state`.
  checkpoint_lineage hand_over(std::uint64_t id);
  /// It has not arrived, and may change again.
  void resume() noexcept;

  // ---- steps ------------------------------------------------------------------------------------
  step next(tick now) const noexcept;
  /// When `next` has a step without a further event; zero: never.
  tick next_due() const noexcept;
  void begin(step what) noexcept;
  /// The id of the next checkpoint. Its retries have the same one.
  std::uint64_t next_id(std::uint64_t unused) noexcept;
  /// The snapshot is there. False: the store has it already.
  bool begin_write(std::uint64_t id);
  /// The reply to a write or a check. `version` 0: it was not the expected one.
  void on_reply(std::uint64_t version, bool is_deleted, tick now);
  void on_failure(tick now) noexcept;
  verdict on_read(std::uint64_t version, std::uint64_t id);
  /// The instance is gone, and writes nothing more.
  void forget() noexcept { *this = checkpoint_state{period_}; }

  step current() const noexcept { return step_; }
  bool is_known() const noexcept { return is_known_; }
  bool wants_load() const noexcept { return wants_load_; }
  bool is_behind() const noexcept;
  /// Whether a second instance has a newer state. `has_recovered`: that instance has more
  /// recoveries than this one, so its state is not an ancestor of this one's.
  bool is_older_than(const checkpoint_lineage& other, bool has_recovered) const noexcept;
  /// Whether the store has a state, or is about to get a change.
  bool is_stored() const noexcept;
  const checkpoint_lineage& lineage() const noexcept { return lineage_; }

 private:
  tick period_;
  checkpoint_lineage lineage_{};
  tick due_at_ = 0;  ///< of the next snapshot; zero: the state is unchanged
  tick earliest_due_ = 0, retry_at_ = 0;
  step step_ = step::none;
  std::uint64_t next_id_ = 0;  ///< zero: none is chosen
  bool is_known_ = false, is_sent_ = false;
  bool wants_load_ = false, wants_check_ = false, has_conflict_ = false;
};

}  // namespace coppice::detail
