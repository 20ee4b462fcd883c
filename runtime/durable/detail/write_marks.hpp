// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <optional>

namespace coppice::detail {

struct group_rows;

/// Decides when one incarnation of a durable actor writes its build's write mark; see
/// rows/index_rules_private.hpp. Pure, except that the actors of a group share the last period
/// whose mark has been committed on their shard.
///
/// A commit carries the mark until one of its period has been committed. A commit that takes so
/// long that a fill may have missed it is *late*, and is acknowledged only after a further mark.
class write_marks {
 public:
  struct moment {
    tick now = 0;
    bool has_other_writers = false;  ///< other processes may write the record
    std::uint8_t shard = 0;  ///< of the record
  };

  /// A commit that writes the record is about to be sent. Adds the mark to it, if that is due.
  void on_write(const group_rows& group, moment at, store::change& commit);
  /// Whether the store's next reply has to go to `on_reply`.
  bool awaits_reply() const noexcept { return sent_period_ != 0; }
  /// For a late commit, keeps `reply` and returns a mark to be written. The call with the reply to
  /// that mark then replaces it with the kept one.
  [[nodiscard]] std::optional<store::change> on_reply(const group_rows& group, moment at,
                                                      result<store::written>& reply);
  /// The previous incarnation has left a commit without a reply. If that commit is late, returns a
  /// mark to be written before the record is read again. It does so only once.
  [[nodiscard]] std::optional<store::change> on_inherited_commit(const group_rows& group, moment at,
                                                                 tick sent_at);

 private:
  std::uint64_t sent_period_ = 0;  ///< of the commit in flight; 0: there is none
  std::optional<result<store::written>> late_reply_;
  bool has_marked_inherited_ = false;
};

}  // namespace coppice::detail
