// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

/// The store: records under keys, each with the number of the change that wrote it last. An engine
/// is an actor that takes `change` and `look`, and answers a change when it is on the disk.
namespace coppice::store {

/// The first byte of a tombstone: a durable actor's record (key `s/...`) whose state was erased and
/// that holds only its deduplication table. An engine deletes a tombstone a day after it was
/// written. Under any other key this byte has no meaning, and the value never expires.
inline constexpr std::uint64_t tombstone_format = 3;

struct written {
  std::uint64_t version = 0;  ///< 0: `seen` was not so, and nothing was written
  bool full = false;  ///< between processes: nothing was written, for there is no room
};

/// What is written beside a record that represents others: the owner of that one owns these.
struct piece {
  std::string key;
  std::string value;  ///< empty: it is deleted
};

struct change {
  std::string key;
  std::uint64_t seen = 0;  ///< the record must still have this version; 0: there is none
  std::string value;  ///< empty: it is deleted
  bool confirms = false;  ///< nothing is written, and any version but 0 says that `seen` is so
  std::vector<piece> pieces{};  ///< written with it or not at all, whatever their versions are
  using reply = written;

  std::size_t bytes() const noexcept {
    std::size_t n = value.size();
    for (const piece& p : pieces) n += p.key.size() + p.value.size();
    return n;
  }
};

struct record {
  std::uint64_t version = 0;  ///< 0: there is none
  std::string value;
  std::vector<piece> rows{};  ///< if `look::most` is not 0
};

/// Sees all changes that were asked for before it.
struct look {
  std::string key;
  /// Besides: the first so many records, in the order of their keys, from `from` to before `to`; of
  /// large ones fewer, but one at least.
  std::uint32_t most = 0;
  std::string from{}, to{};
  bool keys_only = false;  ///< of those; their values stay empty
  using reply = record;
};

/// Of the records in one answer.
inline constexpr std::size_t most_row_bytes = std::size_t{1} << 20;

/// Any engine.
using address = ref<change, look>;

}  // namespace coppice::store
