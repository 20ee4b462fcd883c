// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/read_batch_private.hpp>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

namespace coppice::store::pg {

read_batch::read_batch(const cluster_scope& cluster, std::span<const look> all)
    : cluster_(cluster) {
  std::vector<std::string_view> keys;
  std::optional<std::size_t> empty_key;  // which most scans have
  for (const look& l : all) {
    if (keys.size() == max_records) break;
    if (l.most > 0) look_of_scan_.push_back(key_of_look_.size());
    const std::size_t key = l.key.empty() ? empty_key.value_or(keys.size()) : keys.size();
    if (l.key.empty()) empty_key = key;
    if (key == keys.size()) keys.push_back(l.key);
    key_of_look_.push_back(key);
  }
  looks_ = all.first(key_of_look_.size());
  keys_ = {element::bytea, keys.size()};
  for (const std::string_view key : keys) keys_.add(cluster.prefix, key);
  if (look_of_scan_.empty()) return;

  const std::size_t scans = look_of_scan_.size();
  array from{element::bytea, scans}, to = from, most{element::bigint, scans},
                                     keys_only{element::integer, scans};
  for (const std::size_t i : look_of_scan_) {
    from.add(cluster.prefix, all[i].from);
    to.add(cluster.prefix, all[i].to);
    most.add(int8(all[i].most));
    keys_only.add(int4(all[i].keys_only));
  }
  for (array* each : {&from, &to, &most, &keys_only}) scan_arrays_.push_back(std::move(*each));
}

void read_batch::add_queries(std::vector<query>& to) const {
  if (looks_.empty()) return;
  to.push_back({read_records, {keys_.bytes()}});
  if (look_of_scan_.empty()) return;
  to.push_back({read_ranges, {bytes_of_scan_, bytes_of_all_}});
  for (const array& each : scan_arrays_) to.back().parameters.push_back(each.bytes());
}

std::vector<record> read_batch::records(std::span<const rows> results) const {
  std::vector<record> all(looks_.size());
  if (all.empty()) return all;
  const rows& found = results.front();
  std::vector<int> row_of_key(max_records, -1);
  for (int row = 0; row < found.count(); ++row) row_of_key[found.number(row, 0) - 1] = row;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (const int row = row_of_key[key_of_look_[i]]; row >= 0)
      all[i] = {found.number(row, 1), std::string{found.bytes(row, 2)}};
  if (!look_of_scan_.empty()) add_rows(results[1], all);
  return all;
}

void read_batch::add_rows(const rows& found, std::vector<record>& to) const {
  std::size_t bytes = 0, last = 0;
  for (int row = 0; row < found.count(); ++row) {
    const std::size_t i = look_of_scan_[found.number(row, 0) - 1];
    const std::string_view key = found.bytes(row, 1), value = found.bytes(row, 2);
    to[i].rows.push_back({std::string{key.substr(cluster_.prefix.size())}, std::string{value}});
    bytes += key.size() + value.size();
    last = std::max(last, i);
  }
  if (bytes >= max_scan_bytes) to.resize(last + 1);  // later scans only appear to be empty
  // The usual plan keeps the order, and an ORDER BY would make the server sort again.
  for (record& each : to)
    if (!std::ranges::is_sorted(each.rows, {}, &piece::key))
      std::ranges::sort(each.rows, {}, &piece::key);
}

}  // namespace coppice::store::pg
