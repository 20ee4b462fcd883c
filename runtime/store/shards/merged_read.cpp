// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/merged_read_private.hpp>

#include <coppice/runtime/store/shards/placement_private.hpp>

#include <algorithm>
#include <iterator>
#include <utility>

namespace coppice::store {

merged_read::merged_read(look question, std::size_t shards)
    : question_(std::move(question)), parts_(shards) {
  if (!question_.key.empty() || question_.most == 0)
    parts_[shard_of(question_.key, {}, shards)].needs_record = true;
  if (question_.most == 0) return;
  const auto only = shard_of_range(question_.from, question_.to, shards);
  is_merged_ = !only;
  for (std::size_t i = 0; i < shards; ++i) parts_[i].needs_rows = only.value_or(i) == i;
}

std::optional<look> merged_read::question(std::size_t shard) const {
  const part& of = parts_[shard];
  if (!of.needs_rows) return of.needs_record ? std::optional{look{question_.key}} : std::nullopt;
  look next = question_;
  if (!of.needs_record) next.key.clear();
  if (!of.rows.empty()) next.from = of.rows.back().key + '\0';
  next.most -= static_cast<std::uint32_t>(of.rows.size());
  return next;
}

/// A short page may have ended before a large row, so only an empty one shows the end of the range.
void merged_read::take(std::size_t shard, record page) {
  part& of = parts_[shard];
  if (std::exchange(of.needs_record, false)) found_ = {page.version, std::move(page.value)};
  for (piece& row : page.rows) {
    of.bytes += row.key.size() + row.value.size();
    of.rows.push_back(std::move(row));
  }
  const bool is_at_end = page.rows.empty() || (question_.keys_only && of.bytes < max_row_bytes / 2);
  if (!is_merged_ || is_at_end || of.rows.size() >= question_.most || of.bytes >= max_row_bytes)
    of.needs_rows = false;
}

void merged_read::omit(std::size_t shard) {
  if (is_merged_ && !parts_[shard].needs_record) parts_[shard].needs_rows = false;
}

bool merged_read::is_complete() const noexcept {
  return std::ranges::none_of(parts_, [](const part& x) { return x.needs_record || x.needs_rows; });
}

record merged_read::finish() {
  std::vector<piece> all;
  const std::string* bound = nullptr;  // the lowest last key of a shard that may have more rows
  for (const part& x : parts_)
    if (x.bytes >= max_row_bytes && (!bound || x.rows.back().key < *bound))
      bound = &x.rows.back().key;
  const std::string last = bound ? *bound : question_.to;
  for (part& x : parts_) std::ranges::move(x.rows, std::back_inserter(all));
  std::ranges::stable_sort(all, {}, &piece::key);
  std::vector<piece>& rows = found_.rows;
  std::size_t bytes = 0;
  for (piece& row : all) {
    if (!rows.empty() && rows.back().key == row.key) continue;
    bytes += row.key.size() + row.value.size();
    const bool is_full = rows.size() == question_.most || (bytes > max_row_bytes && !rows.empty());
    if (is_full || row.key > last) break;
    rows.push_back(std::move(row));
  }
  return std::move(found_);
}

}  // namespace coppice::store
