// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/write_batch_private.hpp>

#include <algorithm>
#include <cstdint>
#include <unordered_map>
#include <utility>

namespace coppice::store::pg {

write_batch::write_batch(const cluster_scope& cluster, std::span<const change> all)
    : cluster_(cluster), changes_(all) {
  // All nodes lock records in the order of their keys, to avoid deadlocks.
  std::vector<const change*> sorted(all.size());
  std::ranges::transform(all, sorted.begin(), [](const change& c) { return &c; });
  std::ranges::sort(sorted, {}, &change::key);

  array keys{element::bytea, all.size()}, values = keys, seen{element::bigint, all.size()},
                                          confirms{element::integer, all.size()},
                                          first_rows = confirms, last_rows = confirms;
  std::vector<const piece*> extra;
  bool only_updates = true;
  for (const change* c : sorted) {
    keys.add(cluster.prefix, c->key);
    seen.add(int8(c->seen));
    values.add(c->value);
    confirms.add(int4(c->confirms));
    first_rows.add(int4(static_cast<std::uint32_t>(extra.size() + 1)));
    for (const piece* row : last_of_each(c->pieces)) extra.push_back(row);
    last_rows.add(int4(static_cast<std::uint32_t>(extra.size())));
    only_updates = only_updates && c->seen != 0 && !c->value.empty() && !c->confirms;
  }
  for (array* each : {&keys, &seen}) arrays_.push_back(std::move(*each));
  if (std::ranges::all_of(all, &change::confirms)) {
    statement_ = &check_all;
    return;
  }
  arrays_.push_back(std::move(values));
  if (only_updates && extra.empty()) return;

  array row_keys{element::bytea, extra.size()}, row_values = row_keys;
  for (const piece* row : extra) {
    row_keys.add(cluster.prefix, row->key);
    row_values.add(row->value);
  }
  for (array* each : {&first_rows, &last_rows, &row_keys, &row_values})
    arrays_.push_back(std::move(*each));
  statement_ = only_updates ? &update_with_rows : &write_all;
  if (!only_updates) arrays_.push_back(std::move(confirms));
}

query write_batch::as_query(std::string_view id) const {
  query made{*statement_, {cluster_.name, id}, true};
  for (const array& each : arrays_) made.parameters.push_back(each.bytes());
  return made;
}

std::vector<written> write_batch::outcomes(const rows& result) const {
  std::unordered_map<std::string_view, std::uint64_t> versions;
  for (int i = 0; i < result.count(); ++i)
    versions[result.bytes(i, 0).substr(cluster_.prefix.size())] = result.number(i, 1);
  std::vector<written> each(changes_.size());
  for (std::size_t i = 0; i < changes_.size(); ++i)
    if (const auto found = versions.find(changes_[i].key); found != versions.end())
      each[i].version = found->second;
  return each;
}

}  // namespace coppice::store::pg
