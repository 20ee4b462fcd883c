// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/store/shards/adoption_note_private.hpp>
#include <coppice/supervision/groups/detail/fault_switches.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// What lets a partition adopt a row of another shard exactly once, without a transaction that
/// spans shards. The partition commits the row's messages with a note of its key, deletes the row,
/// and then drops the note. See "Adoption" in docs/internals/shards.md. Pure.
class adoption_notes {
 public:
  struct note {
    std::uint64_t number = 0;
    std::size_t shard = 0;
    store::adoption_note rows{};
  };

  explicit adoption_notes(const fault_switches& rules) noexcept : rules_(rules) {}

  /// A note that an earlier owner of the partition has committed.
  void load(note stored);

  /// False while a deletion on the shard awaits its retry, which bounds the notes.
  bool may_scan(std::size_t shard) const;
  /// `shard`: nothing, if the scan reads all of them. Returns the argument for `end_scan`.
  std::uint64_t begin_scan(std::optional<std::size_t> shard);
  /// For a row that a scan has found. False: it has been adopted already.
  bool claim(const std::string& key, std::size_t shard);
  /// Returns the notes of the claimed rows, which must be committed with their messages.
  std::vector<note> end_scan(std::uint64_t scan);

  /// The notes whose rows are to be deleted, after everything so far is committed.
  std::vector<note> take_deletions(tick now);
  /// When that returns more; 0: no retry waits.
  tick next_retry() const;
  void on_deletion_failed(std::uint64_t number, tick now);
  /// The stored note may be dropped now.
  void on_deleted(std::uint64_t number);

 private:
  enum class phase : std::uint8_t { noted, deleting, backing_off, deleted };
  struct entry {
    note what;
    phase now = phase::noted;
    tick retry_at = 0;
    std::uint64_t last_stale_scan = 0;  ///< the last that began before the deletion was confirmed
  };

  void forget_deleted();

  const fault_switches& rules_;
  std::map<std::uint64_t, entry> notes_;  ///< by number
  std::set<std::string> keys_;  ///< of all their rows, and of `claimed_`
  std::map<std::size_t, std::vector<std::string>> claimed_;  ///< by shard
  std::map<std::uint64_t, std::optional<std::size_t>> scans_;  ///< in flight, with their shards
  std::uint64_t last_note_ = 0, last_scan_ = 0;
};

}  // namespace coppice::detail
