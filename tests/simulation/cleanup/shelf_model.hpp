// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "actors.hpp"
#include "packed_value.hpp"
#include "whole_store.hpp"

namespace cleanup {

/// Follows the committed states of the shelves, and reports a change that no handler or operator
/// has asked for. It judges rewrites, as `deletion_checker` judges deletions. Both builds store
/// their fields in the places of version 1.
class shelf_model {
 public:
  struct state {
    std::uint64_t life = 0, changes = 0, colour = 0, slots = 0;
    bool operator==(const state&) const = default;
  };
  using states = std::map<std::string, state>;

  shelf_model(whole_store records, history& seen) : records_(records), seen_(seen) {}

  const states& committed() const { return committed_; }

  void on_change(const store::change& change) {
    if (change.key.starts_with(shelves)) on_record(change.key, change.value);
    for (const store::piece& row : change.pieces)
      if (row.key.starts_with(shelves)) on_record(row.key, row.value);
    std::map<std::string, std::string_view> rows{{change.key, change.value}};
    for (const store::piece& row : change.pieces) rows[row.key] = row.value;
    for (const auto& [key, value] : rows)
      if (key.starts_with("m/")) on_row(key, value);
  }

  /// An index's answer must be right for the shelves that have not changed since the query began.
  void check_answer(const states& at_query, int colour,
                    const std::vector<std::string>& keys) const {
    for (const auto& [key, now] : committed_) {
      const auto then = at_query.find(key);
      if (then == at_query.end() || then->second != now) continue;
      const bool has_colour = now.life != 0 && now.colour == static_cast<std::uint64_t>(colour);
      if (std::ranges::count(keys, key) != (has_colour ? 1 : 0))
        seen_.checker->report("the index is wrong about the shelf " + key);
    }
  }

  /// A row that the jobs should have deleted once the shelves are idle. Empty: there is none.
  std::string leftover() const {
    for (std::size_t i = 0; i < records_.shards.shard_count(); ++i)
      for (const auto& [key, row] : records_.shards.records_of_shard(i).all()) {
        const bool expires = key.starts_with("i/") || key.starts_with("x/") ||
                             (key.starts_with("s/") && row.value.starts_with('\4')) ||
                             key.starts_with("m/shelves%2Frecent/");
        if (expires || (key.starts_with("m/") && state_in(row.value).life != owner_of(key).life))
          return key;
      }
    return {};
  }

 private:
  static constexpr std::string_view shelves = "s/shelves/";

  static state state_in(std::string_view record) {
    const packed_value fields = packed_record{record}.state;
    return {fields[0].number, fields[1].number, fields[2].number, fields[3].number};
  }
  state owner_of(const std::string& row) const {
    const std::size_t from = row.find('/', 2) + 1;
    const auto found = committed_.find(row.substr(from, row.find('/', from) - from));
    return found == committed_.end() ? state{} : found->second;
  }

  void on_record(const std::string& key, std::string_view value) {
    const std::string shelf = key.substr(shelves.size());
    const state now = state_in(value);
    state& known = committed_[shelf];
    const bool may_end = known.life == 0 || seen_.erased_lives.contains(known.life) ||
                         seen_.keys_being_erased.contains(shelf);
    if (now.life == known.life ? now.changes < known.changes
                               : !may_end || ended_lives_.contains(now.life))
      seen_.checker->report("committed changes of the shelf " + shelf + " are overwritten");
    if (now.life != known.life && known.life != 0) ended_lives_.insert(known.life);
    // An erased shelf counts its erasures, so that it differs from an earlier erased one.
    known = now.life != 0 ? now : state{.changes = 0, .colour = ended_lives_.size()};
  }

  void on_row(const std::string& key, std::string_view value) const {
    const store::record stored = records_.read({key});
    if (stored.version == 0) return;
    const state before = state_in(stored.value), owner = owner_of(key);
    if (!value.empty() && state_in(value).changes < before.changes)
      seen_.checker->report("a row is overwritten with an older value");
    if (value.empty() && key.starts_with("m/shelves%2Fslots/") && before.life == owner.life &&
        (owner.slots >> key.back() & 1U) != 0)
      seen_.checker->report("a table row is deleted that its shelf still lists");
  }

  const whole_store records_;
  history& seen_;
  states committed_;
  std::set<std::uint64_t> ended_lives_;
};

}  // namespace cleanup
