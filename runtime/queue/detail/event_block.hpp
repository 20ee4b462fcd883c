// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// A block is one row in the store that holds events committed together, so that a thousand events
/// cost little more than one.
namespace coppice::detail {

/// An event in a block.
struct event_row {
  std::uint64_t number = 0;
  std::uint32_t key = 0;  ///< its hash
  std::uint32_t born = 0;  ///< in seconds since 1970
  std::uint32_t shape = 0;  ///< the index of its schema
  std::string_view body{};
  std::uint32_t born_ms = 0;  ///< the milliseconds of `born`; 0 in rows of release 6398330
  std::string_view trace{};  ///< see `pack_context`; empty: it has none
  /// In a queue, the `sender_hash` of the actor that has delivered it; 0: it was enqueued directly.
  /// A block's index has only the lowest 16 bits.
  std::uint64_t sender = 0;
  std::string_view caller{};  ///< an encoded `activity_caller`; empty: it is no activity
};

/// Builds a block's value, event by event.
class block_writer {
 public:
  void add(const event_row& e);
  std::size_t size() const noexcept { return rows_.size(); }
  std::uint32_t count() const noexcept { return count_; }
  /// Returns the value and resets the writer.
  std::string take();

 private:
  std::vector<std::byte> rows_;
  std::uint32_t count_ = 0;
};

/// Reads a block. It keeps its position, because events are mostly read in order.
class block_reader {
 public:
  block_reader() noexcept = default;
  explicit block_reader(std::shared_ptr<const std::string> value) noexcept
      : value_(std::move(value)) {}

  explicit operator bool() const noexcept { return value_ != nullptr; }
  const std::shared_ptr<const std::string>& value() const noexcept { return value_; }
  /// False: the block has no more events, or is damaged.
  bool next(event_row& into);
  /// False: the block does not contain the event.
  bool find(std::uint64_t number, event_row& into);

 private:
  std::shared_ptr<const std::string> value_;
  std::size_t at_ = 0;  ///< of the next row; 0: before the first
  std::uint64_t after_ = 0;  ///< the number of the row before it
};

}  // namespace coppice::detail
