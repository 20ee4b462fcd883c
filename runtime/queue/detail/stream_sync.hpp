// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/calls.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// What the owner of a broker's partition exchanges with the store. A *stream* is one such
/// partition, in one generation of its topic. Sent between nodes: fields are appended.
namespace coppice::detail {

/// The most records of a stream that may be started after its oldest unfinished one.
inline constexpr std::int64_t stream_window = 10'000;

/// A set of key hashes with a fixed size, which may contain more keys than were added.
struct key_filter {
  static constexpr std::uint32_t buckets = 4'096;
  /// The lowest bit of a hash is always set; see `order_hash`.
  static constexpr std::uint32_t bucket_of(std::uint32_t key) noexcept { return key / 2 % buckets; }

  void add_bucket(std::uint32_t bucket) {
    bits.resize(buckets / 8);
    bits[bucket / 8] = static_cast<char>(bits[bucket / 8] | 1 << bucket % 8);
  }
  bool may_contain(std::uint32_t key) const noexcept {
    const std::uint32_t bucket = bucket_of(key);
    return bucket / 8 < bits.size() && (bits[bucket / 8] >> bucket % 8 & 1) != 0;
  }

  std::string bits{};  ///< empty: no key
};

/// A record that moves to the store.
struct moved_record {
  std::int64_t offset = 0;
  std::uint32_t key = 0;  ///< its hash, or `partition_schedule::no_key`
  std::string shape{}, names{}, fields{};  ///< as in `queue_stray`
  std::string trace{};  ///< see `pack_context`
  std::string event{};  ///< as in `queue_stray`
};

/// What the store knows of a stream. A record is *open* while it is in the store, also as a dead
/// letter.
struct stream_state {
  std::uint32_t accepted = 0;  ///< how many of the request's first records the store has
  std::int64_t finished = 0;  ///< all lower offsets are handled or in the store
  std::int64_t newest_ms = 0;  ///< no finished record has a later timestamp
  std::int64_t via_store_until = 0;  ///< lower offsets must not be delivered directly
  key_filter blocked{};  ///< the keys of the open records
  std::int64_t oldest_open = -1;  ///< -1: none is open
  // For durable consumers; see `delivery_progress`.
  std::uint64_t epoch = 0;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> settled{};
  std::int64_t start = -1;  ///< the offset at which the first owner began; -1: not known
};

/// Reports a stream's progress, and moves records to the store. Repeating it does no harm.
struct stream_sync {
  enum class step : std::uint8_t {
    claim,  ///< the sender has been assigned the stream
    update,
    caught_up,  ///< an update of an owner that has been running for a while, and has no backlog
    release  ///< the sender gives the stream up without having crashed
  };

  static constexpr std::string_view name = "coppice.stream";
  std::uint32_t lane = 0;
  std::string stream{};
  step what = step::update;
  std::uint64_t owner = 0;  ///< the sender's incarnation id
  std::int64_t finished = 0, newest_ms = 0;  ///< as in `stream_state`
  std::vector<moved_record> records{};  ///< those of one key are in the order of their offsets
  static constexpr auto priority = never_shed;
  using reply = stream_state;
  static constexpr auto key = &stream_sync::lane;
};

/// The number by which durable consumers know a record. Their numbers begin with 1.
constexpr std::uint64_t delivery_number(std::int64_t offset) noexcept {
  return static_cast<std::uint64_t>(offset) + 1;
}

}  // namespace coppice::detail
