// SPDX-License-Identifier: BSD-3-Clause
// How a group finds and reads its checkpoints, and which instance continues.
#include <coppice/runtime/durable/memory/checkpoints_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice::detail {

void checkpointed_states::read(const entry_ptr& e, bool with_catalog) {
  e->rules.begin(checkpoint_state::step::read);
  set_weight(*e, e->bytes + 1);
  if (!e->is_dropped) failing_->add(e->place->key, group_.now() + patience_ms, {});
  const std::string removed = with_catalog ? removed_fields_key(id_) : "";
  detail_asked::make(
      group_, detail_ref::get(shards_[e->shard].at),
      with_catalog ? store::look{e->record, 1, removed, removed + '\0'} : store::look{e->record},
      longest_wait.count())
      .then([this, e, with_catalog](const result<store::record>& found) {
        if (found) on_record(e, *found, with_catalog);
        else fail(e, found.error());
      });
}

void checkpointed_states::on_record(const entry_ptr& e, const store::record& found,
                                    bool has_catalog) {
  dedup_table table;
  const result<stored_record> record = parse_record(found.value, table);
  if (!record) return on_unreadable(e, record.error());
  const stored_schema as{record->shape, record->names};
  if (!record->erased && !has_catalog && has_renamed_fields(as, *use_.of)) return read(e, true);
  memory_header header{.id = record->erased ? checkpoint_lineage::no_state
                                            : checkpoint_lineage::no_header};
  if (!record->erased && !table.checkpoint.empty() && !read_value(table.checkpoint, header))
    return on_unreadable(e, {errc::invalid, "it is damaged"});
  const bool was_known = e->rules.is_known(), is_start = e->rules.wants_load();
  if (e->rules.on_read(found.version, header.id) == checkpoint_state::verdict::keep ||
      e->is_dropped) {
    if (!e->is_dropped && !e->rules.is_behind()) failing_->remove(e->place->key);
    return finish(e);
  }

  if (removed_fields removed; !found.rows.empty() && read_value(found.rows.front().value, removed))
    if (std::string why = removed.reuse(as, *use_.of); !why.empty())
      return on_unreadable(e, {errc::invalid, std::move(why)});
  const std::string& key = e->place->key;
  const bool is_found_by_scan = !setup_.host->has_actor(key);
  if (is_found_by_scan && (record->erased || !setup_.host->is_vacant(key))) {
    drop(key);
    return finish(e);
  }
  if (was_known || !record->erased)
    e->recoveries = header.recoveries = std::max(e->recoveries, header.recoveries) + 1;
  auto state = memory_codec{setup_.of, group_}.decode(*record, header);
  if (!state) return on_unreadable(e, state.error());
  e->bytes = found.value.size();
  failing_->remove(key);
  offer(*e->place, std::move(*state));
  if (is_found_by_scan) setup_.host->start(key);
  // If both instances claimed the record after each conflict, neither would ever write a change.
  // Between nodes that reach each other, the placement ends one of them.
  const bool is_cut_off = !record->erased && !setup_.host->reaches(header.node);
  if ((is_start && !record->erased) || (is_cut_off && setup_.host->reach() > header.reach)) {
    e->rules.on_change(group_.now());
    e->rules.hurry(group_.now());
  } else if (is_cut_off) {
    e->rules.give_way(group_.now());
  }
  finish(e);
}

void checkpointed_states::on_unreadable(const entry_ptr& e, const error& why) {
  const std::string& key = e->place->key;
  e->rules.forget();
  finish(e);
  if (e->is_dropped) return;
  const cause_ptr because =
      make_cause("the checkpoint of '" + id_of_key(key) + "' cannot be read: " + why.why()->what,
                 group_.path());
  registry_.note_unreadable(group_.home(), id_, {key, because->what, group_.now()});
  failing_->remove(key);
  if (!setup_.host->has_actor(key)) {
    if (listens(group_, log_level::error)) log(group_, log_level::error, because->what, {});
    return drop(key);
  }
  refuse(*e->place, because);
  offer(*e->place, nullptr);  // an instance that runs is outdated
}

void checkpointed_states::recover() {
  for (shard& each : shards_) {
    each.scan_from = actor_record_key(id_, {});
    ++each.scan;
  }
  wake_at(0);
}

void checkpointed_states::scan(std::size_t index) {
  constexpr std::uint32_t keys_per_scan = 1'000;
  shard& on = shards_[index];
  if (on.scan_from.empty() || on.is_scanning || group_.state() != cell_state::running) return;
  if (group_.now() < on.scan_at) return wake_at(on.scan_at);
  on.is_scanning = true;
  const std::string prefix = actor_record_key(id_, {});
  detail_asked::make(group_, detail_ref::get(on.at),
                     store::look{{}, keys_per_scan, on.scan_from, end_of_prefix(prefix), true},
                     longest_wait.count())
      .then([this, &on, scan = on.scan, key_at = prefix.size()](const result<store::record>& page) {
        on.is_scanning = false;
        wake_at(0);
        if (!page) return on_scan_failed(on, page.error());
        on.scan_at = 0;
        if (scan != on.scan) return;
        on.scan_from = page->rows.empty() ? "" : page->rows.back().key + '\0';
        for (const store::piece& row : page->rows)
          if (const std::string key = from_key_segment(std::string_view{row.key}.substr(key_at));
              !entries_.contains(key) && setup_.host->is_vacant(key))
            provide(*place_of(key));
      });
}

void checkpointed_states::on_scan_failed(shard& on, const error& why) {
  const bool is_repeated = on.scan_at != 0;
  on.scan_at = group_.now() + checkpoint_state::longest_retry_ms;
  if (is_repeated || !listens(group_, log_level::error)) return;
  const std::string text = why.message();
  const std::array fields{log_field{"why", text}};
  log(group_, log_level::error,
      "the checkpoints cannot be listed, so their keys start only with a message; trying again",
      fields);
}

}  // namespace coppice::detail
