// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <atomic>
#include <list>
#include <unordered_map>
#include <utility>

namespace coppice::detail {

/// The table rows that an actor has used most recently. It ends with the incarnation, as the state
/// in memory does, and so is valid for as long as that is.
class row_cache {
 public:
  static constexpr std::size_t max_bytes = std::size_t{1} << 20;
  static constexpr std::size_t max_bytes_under_pressure = std::size_t{16} << 10;
  static constexpr std::size_t max_node_bytes = std::size_t{64} << 20;

  /// `node_bytes` is the sum over all caches of the node.
  explicit row_cache(std::atomic<std::size_t>& node_bytes) noexcept : node_bytes_(node_bytes) {}
  ~row_cache() { node_bytes_ -= bytes_; }
  row_cache(const row_cache&) = delete;
  row_cache& operator=(const row_cache&) = delete;

  /// Null: it is not cached. An empty value: the row does not exist.
  const std::string* find(std::string_view key) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return nullptr;
    rows_.splice(rows_.end(), rows_, found->second);
    return &found->second->value;
  }
  void put(store::piece row, memory_pressure pressure = memory_pressure::none) {
    if (const auto found = by_key_.find(row.key); found != by_key_.end()) drop(found->second);
    const auto added = rows_.insert(rows_.end(), std::move(row));
    by_key_.emplace(added->key, added);
    bytes_ += weight(*added);
    node_bytes_ += weight(*added);
    const std::size_t limit =
        pressure == memory_pressure::none ? max_bytes : max_bytes_under_pressure;
    while (!rows_.empty() && (bytes_ > limit || node_bytes_ > max_node_bytes)) drop(rows_.begin());
  }
  void clear() noexcept {
    node_bytes_ -= std::exchange(bytes_, 0);
    by_key_.clear();
    rows_.clear();
  }

 private:
  using position = std::list<store::piece>::iterator;
  static std::size_t weight(const store::piece& row) noexcept {
    constexpr std::size_t overhead = 192;
    return row.key.size() + row.value.size() + overhead;
  }
  void drop(position row) {
    bytes_ -= weight(*row);
    node_bytes_ -= weight(*row);
    by_key_.erase(row->key);
    rows_.erase(row);
  }

  std::atomic<std::size_t>& node_bytes_;
  std::size_t bytes_ = 0;
  std::list<store::piece> rows_;  ///< least recently used first
  std::unordered_map<std::string_view, position> by_key_;
};

}  // namespace coppice::detail
