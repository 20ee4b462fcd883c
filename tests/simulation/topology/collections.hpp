// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "actors.hpp"

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

/// A durable handler repeats its list of executions in a journal, a table and an index. The other
/// checks verify that list, so it serves as the model.
namespace topology {

inline constexpr std::size_t kept_rows = 6;
inline constexpr journal<std::size_t> executions_log{.name = "log", .max_entries = kept_rows};
inline constexpr table<std::size_t, std::size_t> latest_executions{.name = "latest"};

template <class Actor>
struct mirrored_rows {
  void add_last_execution(stored_state& changed) const {
    const std::size_t count = changed.indexed = changed.executions.size();
    executions_log.append(self, changed.executions.back());
    latest_executions.put(self, count, changed.executions.back());
    if (count > kept_rows) latest_executions.erase(self, count - kept_rows);
  }

  task<> compare(const std::vector<std::size_t>& model) const {
    auto reading = executions_log.read(self);
    const auto log_page = co_await reading;
    auto scanning = latest_executions.scan(self);
    const auto latest = co_await scanning;
    std::map<std::size_t, std::size_t> expected, logged, stored;
    for (std::size_t n = model.size(); n > 0 && expected.size() < kept_rows; --n)
      expected[n] = model[n - 1];
    for (const auto& x : log_page.entries) logged[x.sequence] = x.value;
    for (const auto& x : latest.rows) stored[x.key] = x.value;
    if (logged != expected) report("journal");
    if (stored != expected) report("table");
    if (!has_right_index_rows()) report("index");
  }

  /// Reads the store directly, because another owner may be changing the key.
  bool has_right_index_rows() const {
    const auto group = detail::durable_registry::of(actor.here().home()).rows_of(actor.group_id());
    const detail::declared_index& x = group->indexes.at(0);
    const store::table& shard = shared.records->records_of_shard(
        store::shard_of_record(actor.record(), shared.planned.shards));
    const detail::index_view view{shard.read(detail::index_view::question(x.group, x.identity)),
                                  x.group, x.identity};
    const store::record found =
        shard.read({actor.record(), UINT32_MAX, x.prefix, detail::end_of_prefix(x.prefix)});
    std::string keys;
    for (const store::piece& row : found.rows)
      if (row.value == actor.key()) keys += row.key;
    return view.status.now != detail::index_status::phase::complete ||
           keys == x.row_key_in(found.value, actor.key()).value();
  }

  void report(const std::string& what) const {
    shared.seen.seen_by_actors.push_back(
        {violation_kind::wrong_rows, "the " + what + " of " + actor.record()});
  }

  Actor& self;
  context& shared;
  const detail::persister& actor = detail::durable_turns::persister_of(self);
};

}  // namespace topology
