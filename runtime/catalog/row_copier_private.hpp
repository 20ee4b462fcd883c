// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Send it after the home's rows may have changed. A key that the home lacks is ignored.
struct copy_rows {
  std::vector<std::string> keys;
};
/// For the copier's own use.
struct row_copy_due {
  std::size_t shard = 0;
  std::string key{};
};

/// Copies catalog rows from the home to each other shard, independently and until it succeeds. A
/// write that has waited for its shard may replace a newer copy from another node, so the home's
/// row is read again afterwards.
class row_copier final : public actor<copy_rows, row_copy_due> {
 public:
  explicit row_copier(std::vector<store::address> shards) : shards_(std::move(shards)) {}

  void on(const copy_rows& request);
  void on(const row_copy_due& which) { copy_unless_equal(which, {}); }

 private:
  void copy_unless_equal(const row_copy_due& which, std::string written);

  const std::vector<store::address> shards_;
  std::set<std::pair<std::size_t, std::string>> running_;
};

}  // namespace coppice::detail
