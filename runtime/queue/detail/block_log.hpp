// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/number_set.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/internal_limits.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Holds a partition's events until their first delivery. It only enqueues, takes and acknowledges;
/// the partition implements retries, backoff and dead letters.
///
/// Events are stored in blocks, as rows of the partition's record. Pure: the partition writes the
/// rows with its next commit, and performs the reads.
class block_log {
 public:
  using pieces = std::vector<store::piece>;
  struct taken {
    std::shared_ptr<const std::string> bytes{};  ///< owns the bytes that `event` refers to
    event_row event{};
  };

  /// `folder`: the key prefix. `gone`: acknowledged events whose block still exists; the caller
  /// stores this set in the partition's record.
  block_log(std::string folder, number_set& gone, const internal_limits& limits = {})
      : folder_(std::move(folder)), limits_(limits), gone_(gone) {}

  /// Loads a block's index from the store, and calls `tell` for each unacknowledged event.
  void open(std::uint64_t first, const std::string& index,
            const std::function<void(const event_row&)>& tell);

  /// Events must be added in ascending order. An event may be taken after the next `commit`.
  void enqueue(const event_row& e);
  /// False: the event's block is not cached, and the caller must read it; see `where`.
  bool take(std::uint64_t number, taken& into);
  /// Removes an event that was handled, or that has failed and is now stored elsewhere.
  void acknowledge(std::uint64_t number, pieces& to);

  /// Appends the rows for the events that were added since the last commit.
  void commit(pieces& to);
  std::size_t uncommitted() const noexcept { return uncommitted_; }  ///< bytes
  /// The number of the first uncommitted event; 0: there is none.
  std::uint64_t first_uncommitted() const noexcept { return next_first_; }

  /// The key of the block that contains the event.
  std::string where(std::uint64_t number);
  /// The same for another reader, and also for an event that is not committed yet.
  std::string row_of(std::uint64_t number) const;
  /// The key of a block to rewrite because there are too many gaps; empty: there is none.
  std::string with_gaps();
  /// Receives the value of the key that `where` or `with_gaps` returned last.
  void has_read(std::string value, pieces& to);
  /// Frees the cached blocks. They are read again when they are needed.
  void drop_cache();

 private:
  struct block {
    std::uint64_t last = 0;  ///< its first number is its key
    std::uint32_t left = 0;  ///< unacknowledged events
    block_reader value{};  ///< empty: not cached
  };
  using block_map = std::map<std::uint64_t, block>;

  std::string key_of(char kind, std::uint64_t first) const;
  block_map::iterator block_of(std::uint64_t number) {
    return std::prev(blocks_.upper_bound(number));
  }
  void end_block();
  void write(std::uint64_t first, block_writer& rows, block_writer& index, pieces& to);
  void remember(std::uint64_t first, block& b, std::string value);
  void forget(block& b);

  const std::string folder_;
  const internal_limits limits_;
  number_set& gone_;
  block_map blocks_;
  std::size_t in_memory_ = 0;  ///< bytes of blocks
  std::deque<std::uint64_t> remembered_;  ///< cached blocks, oldest first; some may be deleted
  block_writer next_, next_index_;
  std::uint64_t block_first_ = 0, block_last_ = 0;  ///< of the block in `next_`
  std::uint64_t next_first_ = 0;
  std::size_t uncommitted_ = 0;
  pieces ended_;  ///< blocks that wait for the next commit
  std::uint64_t reads_ = 0;
};

}  // namespace coppice::detail
