// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/calls.hpp>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

/// Changes records without activating their actors. Each write checks the record's version and
/// keeps its deduplication table, so to an active actor it looks like another node's commit.
namespace coppice::detail {

struct converted_page {
  std::uint64_t examined = 0, converted = 0;
  std::vector<std::pair<std::string, std::string>>
      failures{};  ///< keys, and why they are unchanged
  std::string next{};  ///< for `after`; empty: this was the last page
};
/// Rewrites one page of records, or of the rows of a journal or table, as this build writes them.
struct convert_records {
  std::string group, after{};
  using reply = converted_page;
};

struct refresh_progress {
  bool is_done = false;
};
/// One step of a scan after which the catalog lists only the id's schemas that are stored, or that
/// this build writes. All running nodes must write the same ones. If `id` is that of an index, it
/// has the index filled again instead. For a keyed group, it also records this build's keys.
struct refresh_catalog {
  std::string id;
  bool is_first_step = false;
  bool is_broker_drained = false;
  using reply = refresh_progress;
};

/// Removes a key's state, rows and reminders, even if they are unreadable. `not_found`: it has
/// none.
struct erase_record {
  std::string group, actor;
  using reply = done;
};

using record_editor = ref<convert_records, refresh_catalog, erase_record>;
/// The system must have a store.
record_editor start_record_editor(coppice::system& home);
/// Tells the key's actor on this node, which may not notice it otherwise, that its record has
/// changed.
void reload_actor(core& home, const std::string& group, const std::string& key);

}  // namespace coppice::detail
