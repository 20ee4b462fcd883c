// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/shards/merged_snapshot_private.hpp>
#include <coppice/runtime/store/shards/split_snapshot_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <memory>
#include <string>
#include <utility>
#include <vector>

/// Backup and restore of a `memory_store`, through the merging and splitting of the real ones.
namespace topology {

using namespace coppice;

class table_reader final : public store::snapshot_reader {
 public:
  explicit table_reader(const store::table& from) {
    for (const auto& [key, row] : from.all()) rows_.push_back({key, row.value});
  }
  const std::string& id() const noexcept override { return id_; }
  std::uint64_t last_number() const noexcept override { return 0; }
  result<std::uint64_t> estimate_size() override { return rows_.size(); }
  result<std::vector<store::piece>> next() override { return std::exchange(rows_, {}); }

 private:
  const std::string id_ = "table";
  std::vector<store::piece> rows_;
};

class table_writer final : public store::snapshot_writer {
 public:
  explicit table_writer(store::table& to) : to_(to) {}
  result<void> add(std::span<const store::piece> rows) override {
    for (const store::piece& row : rows)
      if (to_.write({row.key, 0, row.value}).version == 0)
        return error{errc::invalid, row.key + " is restored twice"};
    return {};
  }
  result<void> commit(std::uint64_t) override { return {}; }

 private:
  store::table& to_;
};

inline std::unique_ptr<store::snapshot_reader> back_up(testing::memory_store& from) {
  std::vector<std::unique_ptr<store::snapshot_reader>> shards(from.shard_count());
  for (std::size_t i = 0; i < shards.size(); ++i)
    shards[i] = std::make_unique<table_reader>(from.records_of_shard(i));
  return store::merge_snapshots(std::move(shards));
}

inline void restore(store::snapshot_reader& backup, testing::memory_store& into) {
  std::vector<std::unique_ptr<store::snapshot_writer>> shards(into.shard_count());
  for (std::size_t i = 0; i < shards.size(); ++i)
    shards[i] = std::make_unique<table_writer>(into.records_of_shard(i));
  const auto to = store::split_snapshot(std::move(shards));
  for (auto rows = backup.next().value(); !rows.empty(); rows = backup.next().value())
    to->add(rows).value();
  to->commit(0).value();
}

}  // namespace topology
