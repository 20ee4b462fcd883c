// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/number_set.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/store/detail/store.hpp>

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

/// The engine of a queue's lane: where events wait until they are handed out for the first time.
/// All that an engine does is to put, to take and to confirm; tries, pauses and dead letters are
/// the lane's own affair, whatever the engine.
///
/// This one keeps events in blocks beside the lane's record. Pure: the lane writes the pieces with
/// its next commit, and reads what is asked for.
class block_log {
 public:
  using pieces = std::vector<store::piece>;
  struct taken {
    std::shared_ptr<const std::string> bytes{};  ///< that the event is in
    event_row event{};
  };

  /// `folder`: what its keys begin with. `gone`: events that are confirmed and whose block is still
  /// there; to be kept with the lane's record.
  block_log(std::string folder, number_set& gone) : folder_(std::move(folder)), gone_(gone) {}

  /// An index that was found in the store: tells the events that wait.
  void open(std::uint64_t first, const std::string& index,
            const std::function<void(const event_row&)>& tell);

  /// In the order of their numbers. It may be taken after the next `commit`.
  void put(const event_row& e);
  /// False: its block is not in memory, and has to be read: see `where`.
  bool take(std::uint64_t number, taken& into);
  /// It has been handled, or has failed and is kept elsewhere.
  void confirm(std::uint64_t number, pieces& to);

  /// What has been put since the last one.
  void commit(pieces& to);
  std::size_t uncommitted() const noexcept { return uncommitted_; }  ///< bytes
  /// The number of the first event that no commit has; 0: there is none.
  std::uint64_t first_uncommitted() const noexcept { return next_first_; }

  /// The key of the record that has the event.
  std::string where(std::uint64_t number);
  /// That of one which should be written anew, because most of it is gone; empty: there is none.
  std::string with_gaps();
  /// What stands under the last key that was given out.
  void has_read(std::string value, pieces& to);

 private:
  struct block {
    std::uint64_t last = 0;  ///< its first number is its key
    std::uint32_t left = 0;  ///< events
    block_reader value{};  ///< none: it is in the store only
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
  number_set& gone_;
  block_map blocks_;
  std::size_t in_memory_ = 0;  ///< bytes of blocks
  std::deque<std::uint64_t> remembered_;  ///< which ones, oldest first; some may be gone
  block_writer next_, next_index_;
  std::uint64_t block_first_ = 0, block_last_ = 0;  ///< of that block
  std::uint64_t next_first_ = 0;
  std::size_t uncommitted_ = 0;
  pieces ended_;  ///< blocks that wait for the next commit
  std::uint64_t reads_ = 0;
};

/// How a number is written in a key, so that keys have the order of their numbers.
void append_hex(std::string& to, std::uint64_t x, int digits);

}  // namespace coppice::detail
