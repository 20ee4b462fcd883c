// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The rows that a durable actor has written, and whose commit the store has not acknowledged. A
/// row moves from its turn to the next commit, and from there to the commit in flight. Pure.
///
/// Writing only appends. Lookups compare all keys until that has cost as much as an index would,
/// and then build one. So small turns pay for no index, and large ones are not quadratic.
class pending_rows {
 public:
  struct query {
    std::string_view from, to;  ///< the keys from `from` to before `to`
    bool with_turn = false;  ///< includes the rows of the current turn
    std::size_t max_values = SIZE_MAX;  ///< the result ends with so many rows that are no deletions
  };

  pending_rows() noexcept;
  ~pending_rows();

  void add_to_turn(store::piece row);
  void add_to_commit(store::piece row);
  /// Does nothing if the next commit has a row with this key.
  void add_to_commit_once(store::piece row);
  /// Moves the turn's rows to the next commit. Returns the size of their keys and values.
  std::size_t stage_turn();
  void discard_turn() noexcept { turn_.clear(); }
  bool has_staged_rows() const noexcept { return !next_.rows.empty(); }

  /// Returns the commit's rows in the order of their writes. No other commit may be in flight.
  const std::vector<store::piece>& start_commit() noexcept;
  const std::vector<store::piece>& in_flight() const noexcept { return sent_.rows; }
  void on_committed() noexcept { sent_.clear(); }
  /// The next commit has to include the one in flight.
  void on_commit_postponed();

  /// The newest row of each key, in key order. Any change of the rows invalidates the pointers.
  std::vector<const store::piece*> find(const query& wanted);
  /// The work of comparing, sorting and indexing the present rows. For tests.
  std::size_t visits() const noexcept { return turn_.visits + next_.visits + sent_.visits; }

 private:
  struct key_index;
  struct row_list {
    bool needs_index() const noexcept;
    const key_index& current_index();
    bool contains(std::string_view key);
    void move_to_end_of(row_list& earlier);
    void clear() noexcept;

    std::vector<store::piece> rows;  ///< oldest first
    std::unique_ptr<key_index> index;  ///< null until it is needed
    std::size_t visits = 0;
  };

  // `lists`: newest first.
  static std::vector<const store::piece*> find_by_comparing(std::span<row_list* const> lists,
                                                            const query& wanted);
  static std::vector<const store::piece*> find_in_indexes(std::span<row_list* const> lists,
                                                          const query& wanted);

  row_list turn_, next_, sent_;
};

}  // namespace coppice::detail
