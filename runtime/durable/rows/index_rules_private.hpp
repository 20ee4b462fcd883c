// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/index_witness.hpp>

#include <optional>

/// When an index is complete, and which node fills it. Pure.
///
/// A process's first commits of a group in each period also write a *write mark*, which lists the
/// indexes that its build maintains. An index is complete while the marks of the builds without it
/// are those that its fill began with. A fill begins when they have stood still for two periods,
/// so the next commit of such a build changes one, atomically with the record.
///
/// After a full stop, the status is trusted again if it has a current stamp; see `epoch_stamps`.
/// All of this applies to each shard separately.
namespace coppice::detail {

inline constexpr std::string_view index_root = "n/";
std::string index_prefix(std::string_view group, std::uint64_t identity);
/// The group and the identity.
std::pair<std::string, std::uint64_t> index_of_row(std::string_view key);
std::string index_status_key(std::string_view group, std::uint64_t identity);

/// Stored: fields are appended.
struct write_mark {
  static constexpr tick period_ms = 5'000;
  std::uint64_t writer = 0, stamp = 0;
  std::vector<std::uint64_t> indexes{};
  store::piece as_row(std::string_view group) const;
};

/// Stored: fields are appended. Its version guards all writes of a fill.
struct index_status {
  enum class phase : std::uint8_t { unfilled, filling, complete };
  phase now = phase::unfilled;
  std::uint64_t marks = 0;  ///< their digest when the last fill began
  std::uint64_t write = 0;  ///< unique, so that a writer recognises it after a lost reply
  std::uint64_t stamp = 0;  ///< of the last complete fill; 0: it does not outlast a full stop
  /// The digest of marks that have stood still from before one fill until a later full stop, or
  /// until an operator asked for another fill. Their builds have no commit in flight any more.
  std::uint64_t settled_marks = 0;
  std::uint8_t step = 0;  ///< of a running fill, from 1; 0: unknown
  std::uint64_t rows_read = 0;  ///< in that step

  /// Such as "step 1 of 4, 3000 rows read"; empty unless a fill has reported it.
  std::string progress() const;
};

/// The status and the marks in one snapshot.
struct index_view {
  static store::look question(std::string_view group, std::uint64_t identity);
  index_view(const store::record& answer, std::string_view group, std::uint64_t identity);

  /// Continues "the index is incomplete: "; empty if it is complete.
  std::string why_incomplete(const index_witness::view& peers) const;

  /// Whether the status lacks nothing but trust.
  bool is_filled() const noexcept {
    return status.now == index_status::phase::complete && status.marks == marks;
  }
  /// The status that has the index filled again.
  index_status after_reset() const noexcept;
  /// Whether the stamp of a fill that begins now may be stored. A build without the index can be
  /// killed after a late commit, which then has no mark, so only a later fill is certain to see it.
  bool may_stamp(bool has_other_writers) const noexcept {
    return !has_other_writers || status.settled_marks == marks;
  }

  index_status status;
  std::uint64_t marks = 0;  ///< the digest of those without the index
};

class index_rules {
 public:
  enum class action : std::uint8_t {
    wait,
    trust,
    reset,  ///< unless the status has a current stamp, set it to `unfilled`; then trust
    fill
  };
  static constexpr tick heartbeat_ms = 1'000;  ///< of a fill
  /// How long a starting node waits for a peer that trusts the index.
  static constexpr tick peer_wait_ms = 3'000;

  index_rules(std::size_t peers, tick now) noexcept : peers_(peers), started_at_(now) {}
  /// `stored` was requested at `asked_at`, and has arrived `now`.
  action next(const index_view& stored, const index_witness::view& seen, bool has_other_writers,
              tick asked_at, tick now);

 private:
  struct observed {
    /// For how long it has certainly had this value.
    tick age(std::uint64_t current, tick asked_at, tick now);
    std::optional<std::uint64_t> value;
    tick since = 0;
  };
  std::size_t peers_;
  tick started_at_;
  observed marks_, write_;
};

}  // namespace coppice::detail
