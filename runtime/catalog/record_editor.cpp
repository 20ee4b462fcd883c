// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/record_editor_private.hpp>

#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

namespace coppice::detail {

namespace {

/// Requests wait behind a page's commit, so it is small.
constexpr std::uint32_t records_per_page = 64;
constexpr int max_edit_attempts = 20;
constexpr std::chrono::milliseconds edit_timeout{3'000};

/// Nothing: there is nothing to erase.
std::optional<store::change> erasure_of(const erase_record& which, const store::record& found,
                                        bool is_keyed, const group_rows& rows, std::uint64_t stamp,
                                        collection_ledger& erased) {
  dedup_table table;
  const auto record = parse_record(found.value, table);
  if (record && record->erased && table.outbox.reminders.empty()) return std::nullopt;
  store::change erasure{actor_record_key(which.group, which.actor), found.version, {}};
  for (const auto& [name, x] : std::exchange(table.outbox.reminders, {}))
    erasure.pieces.push_back(
        {reminder_key(which.group, x.due, x.nonce, erasure.key.substr(2)), {}});
  erased = std::exchange(table.collections, {});
  table.checkpoint.clear();
  for (store::piece& row : reply_table{erasure.key, table.replies}.before_commit({}, false))
    erasure.pieces.push_back(std::move(row));
  // An index whose row cannot be found is left out of the mark, and so is filled again.
  write_mark mark{stamp};
  for (const declared_index& each : rows.indexes) {
    const auto row = each.row_key_in(found.value, which.actor);
    if (row) mark.indexes.push_back(each.identity);
    if (row && !row->empty()) erasure.pieces.push_back({*row, {}});
  }
  erasure.pieces.push_back(mark.as_row(which.group));
  const bool may_expire = is_keyed && !table.has_unacknowledged();
  std::vector<std::byte> buffer;
  erasure.value =
      encode_record(table, {nullptr, nullptr, nullptr, nullptr, *rows.state, false},
                    {may_expire ? record_content::kind::tombstone : record_content::kind::erased},
                    buffer)
          .value();
  return erasure;
}

}  // namespace

class record_editor_actor final : public actor<convert_records, refresh_catalog, erase_record> {
 public:
  record_editor_actor()
      : registry_(durable_registry::of(cell_->home())), shards_(registry_.shards()) {}

  void on(const convert_records& request, reply_slot<converted_page> slot) {
    const auto type = registry_.state_type_of(request.group);
    if (!type && registry_.receiver_named(request.group)) return slot.answer(converted_page{});
    if (!type) return slot.answer(type.error());
    const std::string prefix = is_collection_id(request.group)
                                   ? collection_prefix(request.group)
                                   : actor_record_key(request.group, {});
    const auto work = std::make_shared<page>(
        page{request.group, prefix, *type, std::move(slot), registry_.unique_id()});
    ask(store_,
        store::look{removed_fields_key(request.group),
                    std::min(records_per_page, context_of(*cell_).limits.background_rows),
                    prefix + request.after + '\0', end_of_prefix(prefix)},
        edit_timeout)
        .then([this, work, key_at = prefix.size()](const result<store::record>& found) {
          if (!found) return finish(*work, found.error());
          read_value(found->value, work->removed);
          for (const store::piece& row : found->rows) {
            ++work->outcome.examined;
            work->outcome.next = row.key.substr(key_at);
            if (!needs_conversion(row.value, *work->type.own)) continue;
            ++work->in_flight;
            convert(work, work->outcome.next, max_edit_attempts);
          }
          finish(*work, {});
        });
  }

  task<result<refresh_progress>> on(const refresh_catalog& request) {
    if (registry_.index_named(request.id)) {
      auto resetting = reset_index(request.id);
      const auto outcome = co_await resetting;
      co_return outcome;
    }
    if (!registry_.receiver_named(request.id) && !registry_.state_type_of(request.id))
      co_return error{errc::not_found,
                      "this node has no group, queue or topic '" + request.id + "'"};
    if (request.is_first_step) scans_.erase(request.id);
    catalog_scan& scan =
        scans_.try_emplace(request.id, catalog_scan::of(request.id, shards_.size())).first->second;
    if (auto question = scan.question()) {
      auto asked = ask(shards_.each[scan.shard()], std::move(*question), edit_timeout);
      const auto found = co_await asked;
      if (!found) co_return found.error();
      scan.take(*found);
      if (context_of(*cell_).rules.scan_before_unlisting) co_return refresh_progress{};
    }
    auto asked = ask(store_, catalog_change(corrections(scan, request)), edit_timeout);
    scans_.erase(request.id);
    const auto written = co_await asked;
    if (!written) co_return written.error();
    co_return refresh_progress{true};
  }

  task<result<done>> on(const erase_record& request) {
    const auto type = registry_.state_type_of(request.group);
    if (!type) co_return type.error();
    const auto rows = registry_.rows_of(request.group);
    if (!rows) co_return error{errc::invalid, "rows are erased with their key: name its group"};
    const receiver_ptr group = registry_.receiver_named(request.group);
    const bool is_keyed = !group || group->what == receiver::kind::keyed;
    erased_rows erased{request.group, request.actor, {}};
    for (int attempt = 0; attempt < max_edit_attempts; ++attempt) {
      auto reading =
          ask(store_, store::look{actor_record_key(request.group, request.actor)}, edit_timeout);
      const auto found = co_await reading;
      if (!found) co_return found.error();
      auto erasure =
          erasure_of(request, *found, is_keyed, *rows, registry_.unique_id(), erased.heads);
      if (!erasure && attempt == 0) co_return error{errc::not_found, "the key has no state"};
      if (!erasure) co_return done{};
      auto writing = ask(store_, std::move(*erasure), edit_timeout);
      const auto written = co_await writing;
      if (!written) co_return written.error();
      ++registry_.erasures;
      sweep_soon(cell_->home(), erased);
      if (written->version != 0) co_return done{};
    }
    co_return error{errc::later, "its actor keeps writing the record; try again"};
  }

 private:
  struct page {
    std::string group, prefix;
    state_type type;
    reply_slot<converted_page> slot;
    std::uint64_t stamp;  ///< of its write mark
    removed_fields removed{};
    converted_page outcome{};
    std::size_t in_flight = 1;  ///< the scan, and then its records
    result<void> of_store{};
  };

  /// The new version of the status also ends a running fill.
  task<result<refresh_progress>> reset_index(std::string id) {
    const auto rows = registry_.rows_of(group_in_id(id));
    const auto index = std::ranges::find(rows->indexes, id, &declared_index::id);
    if (index == rows->indexes.end())
      co_return error{errc::not_found, "this node has no index '" + id + "'"};
    // All statuses are read first, so that nothing is reset while a shard is down.
    std::vector<store::piece> statuses;
    for (const store::address& shard : shards_.each) {
      auto reading = ask(shard, index_view::question(index->group, index->identity), edit_timeout);
      const auto found = co_await reading;
      if (!found) co_return found.error();
      const index_view stored{*found, index->group, index->identity};
      statuses.push_back(
          {index_status_key(index->group, index->identity), row_value(stored.after_reset())});
    }
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      auto writing =
          ask(shards_.each[i], catalog_change(std::vector(1, statuses[i])), edit_timeout);
      const auto written = co_await writing;
      if (!written) co_return written.error();
    }
    // An index on a node without other writers looks at its status only for a query.
    ask(detail_ref::make<ref<count_keys>>(detail_ref::get(registry_.index_named(id))),
        count_keys{.limit = 1}, edit_timeout)
        .then([](const result<key_count>&) {});
    co_return refresh_progress{true};
  }

  static void finish(page& work, const result<void>& of_store) {
    if (!of_store) work.of_store = of_store;
    if (--work.in_flight > 0) return;
    if (work.of_store) work.slot.answer(std::move(work.outcome));
    else work.slot.answer(work.of_store.error());
  }
  static void leave_unchanged(page& work, const std::string& key, const error& why) {
    std::string shown = from_key_segment(key.substr(0, key.find('/')));
    if (is_collection_id(work.group)) shown += ", row " + key_text_in_row(work.prefix + key);
    work.outcome.failures.emplace_back(shown, why.why() ? why.why()->what : why.message());
    finish(work, {});
  }

  /// A scan returns no versions, so the record is read again. A row has a version of its own, so
  /// its actor is not disturbed.
  void convert(const std::shared_ptr<page>& work, const std::string& key, int attempts) {
    if (attempts == 0)
      return leave_unchanged(*work, key, {errc::later, "another build keeps writing it"});
    ask(store_, store::look{work->prefix + key}, edit_timeout)
        .then([this, work, key, attempts](const result<store::record>& found) {
          if (!found) return finish(*work, found.error());
          if (std::string why = work->removed.reuse_in(found->value, *work->type.own); !why.empty())
            return leave_unchanged(*work, key, {errc::invalid, std::move(why)});
          auto value = convert_record(found->value, work->type);
          if (!value) return leave_unchanged(*work, key, value.error());
          if (value->empty()) return finish(*work, {});
          if (const auto fits = check_row_size(*value); !fits && is_collection_id(work->group))
            return leave_unchanged(*work, key, fits.error());
          write(work, key, attempts, {work->prefix + key, found->version, std::move(*value)});
        });
  }

  void write(const std::shared_ptr<page>& work, const std::string& key, int attempts,
             store::change change) {
    store::piece row;
    const std::size_t shard = store::shard_of(change.key, {}, shards_.size());
    const auto rows = registry_.rows_of(group_in_id(work->group));
    const declared_collection* const of =
        is_collection_id(work->group) ? rows->collection(work->group.substr(rows->group.size() + 1))
                                      : nullptr;
    if (!of) change.pieces.push_back(rows->mark(work->stamp));
    if (const schema_use use = of ? use_of(*of) : schema_use{data_role::state, work->type.own};
        !registry_.registered.contains(use.identity(work->group), shard)) {
      row = use.entry_for(work->group).as_row();
      change.pieces.push_back(row);
    }
    if (!context_of(*cell_).rules.check_converted_version) {
      change.pieces.push_back({std::move(change.key), std::move(change.value)});
      change = catalog_change(std::move(change.pieces));
    }
    ask(shards_.each[shard], std::move(change), edit_timeout)
        .then([this, work, key, attempts, row, shard](const result<store::written>& written) {
          if (!written && written.error().code() == errc::invalid)
            return leave_unchanged(*work, key, written.error());
          if (!written) return finish(*work, written.error());
          if (written->version == 0) return convert(work, key, attempts - 1);
          registry_.registered.on_committed(row, shard);
          ++work->outcome.converted;
          finish(*work, {});
        });
  }

  std::vector<store::piece> corrections(const catalog_scan& scan,
                                        const refresh_catalog& request) const {
    std::vector<catalog_entry> written;
    const build_description build = describe_build(cell_->home());
    for (const declared_type& type : build.types)
      if (type.written.id == request.id) written.push_back(type.written);
    std::vector<store::piece> rows = scan.unused_rows(written, request.is_broker_drained);
    for (store::piece& row : scan.missing_rows()) rows.push_back(std::move(row));
    if (build.keys.contains(request.id))
      rows.push_back(recorded_keys{build.keys.at(request.id)}.as_row(request.id));
    return rows;
  }

  durable_registry& registry_;
  const store::shard_set shards_;
  const store::address& store_ = shards_.whole;
  std::map<std::string, catalog_scan> scans_;  ///< by id
};

record_editor start_record_editor(coppice::system& home) {
  constexpr const char* id = "coppice.records";
  if (const cell_ptr running = spawned(core_of(home), id))
    return detail_ref::make<record_editor>(running.get());
  return home.spawn<record_editor_actor>({.id = id});
}

void reload_actor(core& home, const std::string& group, const std::string& key) {
  durable_registry& registry = durable_registry::of(home);
  registry.note_erased(group, key);
  if (const receiver_ptr known = registry.receiver_named(group);
      known && registry.state_type_of(group))
    known->address->send(new event_node<reopen>({key, true}));
  for (const auto& [path, each] : registry.in_memory_groups())
    if (each.has_checkpoints && each.address->id() == group)
      each.address->send(new event_node<reopen>({key, true}));
}

}  // namespace coppice::detail
