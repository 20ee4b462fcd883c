// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/split_snapshot_private.hpp>

#include <coppice/runtime/store/shards/placement_private.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::store {

namespace {

bool belongs_on_every_shard(std::string_view key) {
  return key.starts_with(catalog_root) && may_be_on_any_shard(key) && key.ends_with("/removed") &&
         std::ranges::count(key, '/') == 2;
}

class split_writer final : public snapshot_writer {
 public:
  explicit split_writer(std::vector<std::unique_ptr<snapshot_writer>> shards)
      : shards_(std::move(shards)) {}

  result<void> add(std::span<const piece> rows) override {
    std::vector<std::vector<piece>> parts(shards_.size());
    for (const piece& row : rows) {
      if (belongs_on_every_shard(row.key))
        for (std::vector<piece>& part : parts) part.push_back(row);
      else parts[shard_of(row.key, row.value, parts.size())].push_back(row);
    }
    for (std::size_t i = 0; i < parts.size(); ++i)
      if (auto added = shards_[i]->add(parts[i]); !added) return failure(i, added.error());
    return {};
  }

  result<void> commit(std::uint64_t last_number) override {
    for (std::size_t i = 0; i < shards_.size(); ++i)
      if (auto done = shards_[i]->commit(last_number); !done) return failure(i, done.error());
    return {};
  }

 private:
  static error failure(std::size_t shard, const error& why) {
    return {why.code(), "shard " + std::to_string(shard) + ": " + to_string(why.why())};
  }

  const std::vector<std::unique_ptr<snapshot_writer>> shards_;
};

}  // namespace

std::unique_ptr<snapshot_writer> split_snapshot(
    std::vector<std::unique_ptr<snapshot_writer>> shards) {
  return std::make_unique<split_writer>(std::move(shards));
}

}  // namespace coppice::store
