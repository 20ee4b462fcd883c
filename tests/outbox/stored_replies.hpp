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

/// Moves the replies of all records and blocks to two rows each, as releases up to 0.8 have stored
/// them. An active actor has to restart.
inline void use_single_rows(coppice::store::table& records) {
  using namespace coppice::detail;
  coppice::store::change all{"x", 0, {}};
  const auto add = [&all](const std::string& path, const std::vector<reply_entry>& replies) {
    for (const reply_entry& each : replies) {
      all.pieces.push_back({key_at_time("i/" + path + each.name, each.expiry), each.value});
      all.pieces.push_back({expiry_row_key(each.expiry, path, each.name), "\x90"});
    }
  };
  for (const auto& [key, row] : records.all()) {
    recent_replies held;
    if (key.starts_with("s/")) {
      const std::string rest{split_record(row.value, held).value_or(row.value)};
      if (rest != row.value) all.pieces.push_back({key, rest});
      add(path_of_record(key), held.all);
    } else if (key.starts_with("i/") && is_block_of_replies(key)) {
      REQUIRE(read_value(row.value, held.all));
      all.pieces.push_back({key, {}});
      add(key.substr(2, key.find(block_mark) - 2), held.all);
    }
  }
  records.write(all);
}

}  // namespace replies_in
