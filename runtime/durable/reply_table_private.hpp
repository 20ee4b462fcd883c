// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/recent_replies.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// Decides where one actor stores the replies for idempotency keys, and which rows a lookup has to
/// read. Pure.
///
/// A reply begins in the actor's record, and later moves to a block with others. A block's row key
/// has a hash of each name, so one scan of row keys, the *survey*, shows that a name is new. An
/// actor with `max_blocks` blocks writes a single row for each further reply instead, and has to
/// read that row for each request. That bounds the survey and the memory.
///
/// The survey stays true while the record's version does, because each row is committed with it.
class reply_table {
 public:
  static constexpr std::size_t max_blocks = 256, max_block_replies = 64;
  /// A commit moves the replies out of the record if they have more bytes.
  static constexpr std::size_t max_recent_bytes = 1'400;

  struct moment {
    std::int64_t wall = 0;  ///< in milliseconds since 1970
    bool may_expire = true;  ///< the clock is trusted
    std::int64_t oldest_deletable = 0;  ///< see `clock_rules`; only for `before_commit`

    bool has_expired(std::int64_t expiry) const noexcept { return may_expire && expiry <= wall; }
  };

  /// `record`: the actor's key in the store. `recent` must outlive the table.
  reply_table(std::string_view record, recent_replies& recent);

  // ---- the survey -------------------------------------------------------------------------------
  /// The next read that has to precede a lookup; nothing if the survey is complete.
  std::optional<store::look> survey(moment now);
  /// Takes the answer. If it has single rows, the survey is repeated at `again_at`.
  void on_survey(std::span<const store::piece> rows, std::int64_t again_at);
  /// Another process may have added rows.
  void forget_survey() noexcept;

  // ---- lookups ----------------------------------------------------------------------------------
  /// Whether a name that is neither in the record nor in a block can still have a reply.
  bool has_single_rows() const noexcept { return has_single_rows_; }
  bool is_recent(std::string_view name) const noexcept;
  /// The unexpired replies with this name that the record holds, oldest first.
  std::vector<reply_entry> recent(std::string_view name, moment now) const;
  /// The reads of the blocks that may have the name.
  std::vector<store::look> blocks_with(std::string_view name, moment now) const;
  store::look single_rows_of(std::string_view name, moment now) const;
  /// Appends the unexpired replies with this name from a row. False: the row is damaged.
  bool collect(const store::piece& row, std::string_view name, moment now,
               std::vector<reply_entry>& to) const;

  // ---- writing: the returned rows belong to the next commit -------------------------------------
  void add_to_turn(reply_entry reply) { turn_.push_back(std::move(reply)); }
  void discard_turn() noexcept { turn_.clear(); }
  bool has_turn() const noexcept { return !turn_.empty(); }
  [[nodiscard]] std::vector<store::piece> stage_turn(moment now);
  /// `may_stay`: the record that is about to be written can hold replies.
  [[nodiscard]] std::vector<store::piece> before_commit(moment now, bool may_stay);

 private:
  struct block {
    std::int64_t expiry;
    std::size_t end;  ///< of its part of `hashes_`
  };

  std::string_view hashes_of(std::size_t index) const noexcept;
  /// False: there is such a block already.
  bool add_block(std::string_view hashes, std::int64_t expiry);
  void drop_expired_blocks(moment now);
  std::size_t recent_bytes() const noexcept;
  void move_out(moment now, std::vector<store::piece>& to);
  void write_block(std::vector<store::piece>& to);
  void write_single_rows(std::vector<store::piece>& to);

  const std::string path_, prefix_;  ///< `<group>/<actor>/`, and the same after `i/`
  recent_replies& recent_;
  std::vector<reply_entry> turn_;
  std::vector<block> blocks_;
  std::string hashes_;  ///< of all blocks
  std::int64_t dropped_until_ = 0;  ///< the latest expiry of a block that is no longer among them
  bool is_surveyed_ = false, has_single_rows_ = false;
  std::string cursor_;  ///< of an unfinished survey
  std::int64_t survey_again_at_ = 0;  ///< if there are single rows
};

class persister;
reply_table::moment moment_of(const persister& actor);

}  // namespace coppice::detail
