// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/merged_snapshot_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/runtime/store/shards/adoption_note_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/runtime/store/spool_private.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::store {

namespace {

bool describes_one_shard(std::string_view key) {
  constexpr std::string_view indexes = "k/%indexes/";
  if (key.starts_with(indexes))
    return key.substr(std::min(key.find('/', indexes.size()), key.size())).starts_with("/status/");
  return key.starts_with("store/") || key.starts_with("k/%epoch/") || key.starts_with("m:");
}

/// Reads the shards in turn, because a server ends an idle snapshot. Rows that depend on another
/// shard wait in a spool until the end.
/// Only the noted keys stay in memory, and each partition has a bounded number of them.
class merged_snapshot final : public snapshot_reader {
 public:
  merged_snapshot(std::vector<std::unique_ptr<snapshot_reader>> shards,
                  std::shared_ptr<void> keep_alive)
      : keep_alive_(std::move(keep_alive)), shards_(std::move(shards)) {
    for (std::size_t i = 0; i < shards_.size(); ++i) unfinished_.push_back(i);
  }

  const std::string& id() const noexcept override { return shards_[home_shard]->id(); }
  std::uint64_t last_number() const noexcept override { return shards_[home_shard]->last_number(); }

  result<std::uint64_t> estimate_size() override {
    std::uint64_t sum = 0;
    for (const auto& shard : shards_) {
      const auto size = shard->estimate_size();
      if (!size) return size.error();
      sum += *size;
    }
    return sum;
  }

  result<std::vector<piece>> next() override {
    while (!unfinished_.empty()) {
      const std::size_t shard = unfinished_.front();
      unfinished_.erase(unfinished_.begin());
      auto rows = next_of(shard);
      if (!rows)
        return error{rows.error().code(),
                     "shard " + std::to_string(shard) + ": " + to_string(rows.error().why())};
      if (!rows->empty()) return rows;
    }
    return next_deferred();
  }

 private:
  /// A spooled key begins with this byte, so that all keys have an upper bound. A spooled value
  /// begins with the number of its shard.
  static constexpr const char *spool_prefix = "0", *spool_end = "1";

  result<std::vector<piece>> next_of(std::size_t shard) {
    auto page = shards_[shard]->next();
    if (!page || page->empty()) return page;
    unfinished_.push_back(shard);
    std::vector<piece> ready;
    for (piece& row : *page) {
      if (describes_one_shard(row.key)) continue;
      if (adoption_note::is_key(row.key)) {
        if (auto added = add_note(row); !added) return added.error();
      } else if (row.key.starts_with("o/") || row.key.starts_with("w/") ||
                 owner_of(row.key, row.value).empty()) {
        defer(static_cast<char>(shard), row);
      } else {
        ready.push_back(std::move(row));
      }
    }
    return ready;
  }

  result<void> add_note(const piece& row) {
    adoption_note note;
    if (detail::reader from = detail::bounded_reader(row.value); !decode(from, note))
      return error{errc::failed, "the adoption note '" + row.key +
                                     "' is damaged, so a backup could repeat messages; delete that "
                                     "row to accept this"};
    for (std::string& key : note.row_keys()) noted_.insert(std::move(key));
    return {};
  }

  void defer(char shard, const piece& row) {
    const std::string key = spool_prefix + row.key, earlier = deferred_.get(key);
    if (earlier.empty() || earlier.front() > shard) deferred_.put(key, shard + row.value);
  }

  result<std::vector<piece>> next_deferred() {
    std::vector<piece> ready;
    while (ready.empty()) {
      const std::vector<piece> page = deferred_.scan(next_key_, spool_end);
      if (auto intact = deferred_.status(); !intact) return intact.error();
      if (page.empty()) break;
      next_key_ = page.back().key + '\0';
      for (const piece& row : page)
        if (std::string key = row.key.substr(1); !noted_.contains(key))
          ready.push_back({std::move(key), row.value.substr(1)});
    }
    return ready;
  }

  const std::shared_ptr<void> keep_alive_;
  const std::vector<std::unique_ptr<snapshot_reader>> shards_;
  std::vector<std::size_t> unfinished_;  ///< in the order of their next turns
  std::set<std::string> noted_;
  row_spool deferred_;
  std::string next_key_ = spool_prefix;
};

}  // namespace

std::unique_ptr<snapshot_reader> merge_snapshots(
    std::vector<std::unique_ptr<snapshot_reader>> shards, std::shared_ptr<void> keep_alive) {
  return std::make_unique<merged_snapshot>(std::move(shards), std::move(keep_alive));
}

}  // namespace coppice::store
