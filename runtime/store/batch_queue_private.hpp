// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

namespace coppice::store {

/// Sizes are those of `request_bytes`.
struct batch_limits {
  std::size_t requests = 4'096;  ///< changes in one batch, and as many reads
  std::size_t bytes = std::size_t{8} << 20;  ///< of one batch, unless it has only one request
  /// No further batch starts while this many bytes are in flight.
  std::size_t pipelined_bytes = std::size_t{1} << 20;
  std::size_t largest_request = framed_connection::max_payload_bytes;
};

/// Covers the encoding of a request or row, and the memory for decoding it.
inline constexpr std::size_t row_overhead_bytes = 64;

inline std::size_t request_bytes(const change& c) noexcept {
  return c.key.size() + c.bytes() + (1 + c.pieces.size()) * row_overhead_bytes;
}
inline std::size_t request_bytes(const look& l) noexcept {
  return l.key.size() + l.from.size() + l.to.size() + row_overhead_bytes;
}

/// Divides a node's requests into batches for a store that applies the batches in order, and the
/// changes of a batch before its reads. Changes keep their order, and a read never precedes a
/// change that was added before it. The slots identify the callers. Pure.
template <class ChangeSlot, class LookSlot>
class batch_queue {
 public:
  /// A batch, and a slot for each of its requests.
  struct entry {
    batch what{};
    std::vector<ChangeSlot> changes{};
    std::vector<LookSlot> looks{};
    std::size_t bytes = 0;
  };

  explicit batch_queue(batch_limits limits = {}) : limits_(limits) {}

  /// Fails with `invalid` for a request that fits no batch. Such a request must not be added.
  template <class Request>
  result<void> check_size(const Request& request) const {
    constexpr std::size_t key_shown = 100;
    const std::size_t bytes = request_bytes(request);
    if (bytes <= limits_.largest_request) return {};
    return error{errc::invalid, "the request for the record '" + request.key.substr(0, key_shown) +
                                    "' is too large for the store: it has " +
                                    std::to_string(bytes) + " bytes, and the limit is " +
                                    std::to_string(limits_.largest_request) +
                                    "; nothing was written. Write less in one commit"};
  }
  void add(change c, ChangeSlot slot) { changes_.emplace_back(std::move(c), std::move(slot)); }
  void add(look l, LookSlot slot) {
    looks_.push_back({std::move(l), std::move(slot), changes_batched_ + changes_.size()});
  }
  /// Whether any request is not yet in a batch.
  bool has_waiting() const noexcept { return !changes_.empty() || !looks_.empty(); }

  /// Appends a batch to `in_flight`. Null if no request waits, or if too much is in flight.
  entry* start_batch(std::size_t max_in_flight) {
    if (!has_waiting() || in_flight_.size() >= max_in_flight) return nullptr;
    if (!in_flight_.empty() && bytes_in_flight_ >= limits_.pipelined_bytes) return nullptr;
    entry& next = in_flight_.emplace_back();
    take_looks(next);  // first, or a steady supply of changes would leave them no room
    take_changes(next);
    take_looks(next);
    bytes_in_flight_ += next.bytes;
    return &next;
  }
  /// The unanswered batches, oldest first.
  const std::deque<entry>& in_flight() const noexcept { return in_flight_; }
  entry& in_flight(std::size_t index) { return in_flight_[index]; }
  /// Removes the oldest batch. Only its first `reads` reads are finished; the others wait again.
  entry finish_batch(std::size_t reads) {
    entry done = std::move(in_flight_.front());
    in_flight_.pop_front();
    bytes_in_flight_ -= done.bytes;
    for (; done.looks.size() > reads; done.looks.pop_back(), done.what.looks.pop_back())
      looks_.push_front({std::move(done.what.looks.back()), std::move(done.looks.back()), 0});
    return done;
  }

  /// Calls `visit` with each unanswered change that has a slot. It must not change the size.
  template <class Visitor>
  void for_each_change(const Visitor& visit) {
    for (entry& sent : in_flight_)
      for (std::size_t i = 0; i < sent.changes.size(); ++i) visit(sent.what.changes[i]);
    for (auto& waiting : changes_) visit(waiting.first);
  }

 private:
  struct waiting_look {
    look what;
    LookSlot slot;
    std::uint64_t changes_before;  ///< how many changes had been added
  };

  /// Counts the request's bytes if it fits. An empty batch takes any request.
  bool reserve(entry& in, std::size_t count, std::size_t bytes) const noexcept {
    if (in.bytes > 0 && (count >= limits_.requests || in.bytes + bytes > limits_.bytes))
      return false;
    in.bytes += bytes;
    return true;
  }
  void take_changes(entry& to) {
    for (; !changes_.empty(); changes_.pop_front(), ++changes_batched_) {
      auto& [what, slot] = changes_.front();
      if (!reserve(to, to.changes.size(), request_bytes(what))) return;
      to.what.changes.push_back(std::move(what));
      to.changes.push_back(std::move(slot));
    }
  }
  void take_looks(entry& to) {
    for (; !looks_.empty(); looks_.pop_front()) {
      waiting_look& next = looks_.front();
      if (next.changes_before > changes_batched_) return;
      if (!reserve(to, to.looks.size(), request_bytes(next.what))) return;
      to.what.looks.push_back(std::move(next.what));
      to.looks.push_back(std::move(next.slot));
    }
  }

  batch_limits limits_;
  std::deque<std::pair<change, ChangeSlot>> changes_;
  std::deque<waiting_look> looks_;
  std::deque<entry> in_flight_;
  std::uint64_t changes_batched_ = 0;
  std::size_t bytes_in_flight_ = 0;
};

}  // namespace coppice::store
