// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/cluster/registry/entry_table_private.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

namespace coppice::detail {

/// Why an update got no reply.
enum class update_failure : std::uint8_t {
  absent,  ///< the peer is not running, or has no such registry
  denied,
  incompatible,  ///< its build has another type at that path
  unreadable,  ///< it cannot decode one of the values
  unknown,  ///< the update may have been applied
};

/// Decides what one registry sends to one peer, with one update in flight at a time. Pure. See
/// docs/internals/registry.md.
///
/// The peer has the own values up to an id, so neither a change nor a full list needs a queue. Only
/// removals are kept, and at most one for each value that the peer may have.
class entry_sender {
 public:
  static constexpr tick idle_interval_ms = 1'000;
  static constexpr std::size_t max_changes = 4'096;  ///< in one update

  /// `own`: this node's values by id. `max_bytes` bounds the changes of one update.
  entry_sender(const entry_table::records& own, std::size_t max_bytes) noexcept
      : own_(own), max_bytes_(max_bytes) {}

  /// Forgets what the peer has, and the update in flight. The next update begins a full list.
  void restart();
  /// The peer's registry has shown that it runs, so a retry need not wait.
  void hurry() noexcept;
  /// An own value has ended. `is_replaced`: another one has taken its `first_id`.
  void on_ended(const listed_value& old, bool is_replaced);

  /// When `next` has an update. None: one is in flight.
  std::optional<tick> due_at() const noexcept;
  /// Only if `due_at` has come. The caller adds `node` and `process`.
  untyped_update next(tick now);
  /// False: the update is not the one in flight, and its end must be ignored.
  bool awaits(std::uint64_t number) const noexcept { return sent_ && sent_->number == number; }
  void on_reply(const update_reply& reply, tick now);
  void on_failure(update_failure why, tick now);

  /// Whether the peer has yet to confirm some values, or the end of the list.
  bool has_additions() const noexcept { return std::max(newest_id(), list_end_) > confirmed_; }
  /// The number of own values that the peer lacks, because it cannot decode them.
  std::size_t unreadable() const noexcept { return unreadable_.size(); }
  /// The number of those that are sent again, because it could not resolve their refs.
  std::size_t unresolved() const noexcept { return unresolved_.size(); }

 private:
  struct in_flight {
    std::uint64_t number = 0;
    std::size_t removals = 0;  ///< the first ones of `removed_`
    std::size_t additions = 0;
    std::uint64_t up_to = 0;  ///< an id
    std::uint64_t last_id = 0, last_first_id = 0;  ///< of its last addition
    std::vector<std::uint64_t> repeated{};  ///< from `unresolved_`
  };

  std::uint64_t newest_id() const noexcept { return own_.empty() ? 0 : own_.rbegin()->first; }
  void add_changes(untyped_update& to, in_flight& sent, tick now) const;
  bool append(untyped_update& to, std::size_t& bytes, const listed_ptr& value) const;
  void note_unresolved(const in_flight& sent, const std::vector<std::uint64_t>& ids, tick now);
  void retry_later(tick longest, tick now) noexcept;

  const entry_table::records& own_;
  const std::size_t max_bytes_;
  std::uint64_t list_ = 1, last_number_ = 0;
  bool is_list_open_ = false;  ///< the peer has confirmed its beginning
  bool is_healthy_ = false;  ///< else updates are empty, until one succeeds
  std::uint64_t list_end_ = 0;  ///< the newest id when the list began
  std::uint64_t confirmed_ = 0;  ///< the peer has all values up to this id
  std::uint64_t sent_up_to_ = 0;  ///< and may have those up to this one
  std::deque<std::uint64_t> removed_;  ///< by `first_id`, until the peer confirms that
  std::set<std::uint64_t> unreadable_, unresolved_;  ///< by id
  std::uint64_t last_repeated_ = 0;  ///< they take turns, because some may never be resolved
  tick repeats_from_ = 0;
  std::optional<in_flight> sent_;
  std::size_t changes_ = max_changes;  ///< in the next update
  tick next_at_ = 0;  ///< of an update without changes
  tick additions_from_ = 0;
  tick backoff_ = 0;
};

}  // namespace coppice::detail
