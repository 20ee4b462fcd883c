// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/reply_rows_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

/// The replies for idempotency keys in a test's store.
namespace replies_in {

/// In records, blocks and single rows.
inline std::size_t count(const coppice::store::table& records) {
  using namespace coppice::detail;
  std::size_t found = 0;
  for (const auto& [key, row] : records.all()) {
    recent_replies held;
    if (key.starts_with("s/")) REQUIRE(split_record(row.value, held));
    else if (key.starts_with("i/") && is_block_of_replies(key))
      REQUIRE(read_value(row.value, held.all));
    else if (key.starts_with("i/")) ++found;
    found += held.all.size();
  }
  return found;
}

/// Moves the replies of all records to two rows each, as releases up to 0.8 have stored them. An
/// active actor has to restart.
inline void use_single_rows(coppice::store::table& records) {
  using namespace coppice::detail;
  std::vector<coppice::store::change> changes;
  for (const auto& [key, row] : records.all()) {
    recent_replies held;
    const auto rest = key.starts_with("s/") ? split_record(row.value, held) : std::nullopt;
    if (!rest || held.listed_at == 0) continue;
    coppice::store::change& change = changes.emplace_back(key, row.version, std::string{*rest});
    const std::string path = path_of_record(key);
    for (const reply_entry& each : held.all) {
      change.pieces.push_back({key_at_time("i/" + path + each.name, each.expiry), each.value});
      change.pieces.push_back({expiry_row_key(each.expiry, path, each.name), "\x90"});
    }
  }
  for (const coppice::store::change& each : changes) REQUIRE(records.write(each).version != 0);
}

}  // namespace replies_in
