// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/store/epoch_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

namespace coppice::detail {

namespace {

// No escaped id contains "%e".
constexpr const char *epoch_rows = "k/%epoch/", *catalog_stamp_key = "k/%epoch/catalog",
                     *outdated_stamps_key = "k/%epoch/outdated";

}  // namespace

store::look epoch_stamps::question() {
  constexpr std::uint32_t max_rows = 8;
  return {std::string{store::epoch_key}, max_rows, epoch_rows, end_of_prefix(epoch_rows)};
}

epoch_stamps::epoch_stamps(const store::record& answer) {
  std::string outdated;
  for (const store::piece& row : answer.rows) {
    if (row.key == outdated_stamps_key) outdated = row.value;
    if (epoch_row x; row.key == catalog_stamp_key && read_value(row.value, x)) of_catalog = x.value;
  }
  current = route_hash(answer.value + outdated) | 1;
}

std::string epoch_stamps::why_not_current(std::uint64_t stamp) {
  if (stamp == 0) return "no earlier scan has recorded a result that outlasts a full stop";
  return "since the last scan, the store was upgraded from 0.8, was restored, or has gone back in "
         "time";
}

store::piece epoch_stamps::catalog_row(std::uint64_t stamp) {
  return {catalog_stamp_key, row_value(epoch_row{stamp})};
}

store::piece epoch_stamps::outdating_row(std::uint64_t unique) {
  return {outdated_stamps_key, row_value(epoch_row{unique})};
}

}  // namespace coppice::detail
