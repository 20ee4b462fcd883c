// SPDX-License-Identifier: BSD-3-Clause
// The part of a durable actor's turns and commits that concerns journals, tables and indexes.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/request_kind_private.hpp>
#include <coppice/runtime/durable/rows/actor_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

namespace {

class deferred_sweep final : public deferred_output {
 public:
  deferred_sweep(core& home, erased_rows what) noexcept : home_(home), what_(std::move(what)) {}
  void release() noexcept override { sweep_soon(home_, std::move(what_)); }

 private:
  core& home_;
  erased_rows what_;
};

}  // namespace

actor_rows& persister::rows() {
  if (!own_rows_)
    own_rows_.reset(
        new actor_rows{*place_->rows, row_cache{registry_.cached_row_bytes}, dedup_.collections});
  return *own_rows_;
}

void persister::load_rows() {
  if (!place_->rows) return;
  own_rows_.reset();
  if (!place_->rows->collections.empty()) rows().seen_erasures = registry_.erasures;
  for (const declared_index& each : place_->rows->indexes)
    rows().index_keys.push_back(erased_ ? "" : each.row_key(state_.state, key()));
}

void persister::erase_rows() {
  if (!own_rows_ && dedup_.collections.empty()) return;
  rows().is_read_outdated = true;
  if (collection_ledger heads = std::exchange(rows().heads, {}); !heads.empty())
    defer(new deferred_sweep{here_.home(), {std::string{group_id()}, key(), std::move(heads)}});
}

void persister::undo_rows() {
  actor_rows& own = *own_rows_;
  if (own.written_rows > 0) own.cache.clear();
  own.heads = dedup_.collections;
}

void persister::stage_rows() {
  actor_rows& own = *own_rows_;
  own.written_rows = own.written_bytes = 0;
  if (!in_turn()) {
    own.newer_fields.clear();
    own.earlier_newer_fields.clear();
  }
  if (!turn_.changed) return;
  dedup_.collections = own.heads;
  for (std::size_t i = 0; i < own.index_keys.size(); ++i) {
    std::string now = erased_ ? "" : own.declared.indexes[i].row_key(state_.state, key());
    if (now == own.index_keys[i]) continue;
    if (!own.index_keys[i].empty()) rows_.add_to_turn({std::move(own.index_keys[i]), {}});
    if (!now.empty()) rows_.add_to_turn({now, key()});
    own.index_keys[i] = std::move(now);
  }
}

/// Rows that another owner has written would not match this incarnation's state.
task<> persister::check_version() {
  if (!context_.rules.confirm_row_reads) co_return;
  update_sharing();
  const std::uint64_t erasures = registry_.erasures;
  if (std::exchange(rows().seen_erasures, erasures) != erasures) commits_.on_shared();
  else if (!shared_) co_return;
  unsent_.add(new deferred_check);
  advance();
  auto checked = until_idle();
  co_await checked;
}

/// A queued message waits for another build, as with an unreadable record.
void persister::refuse_for_build(const error& why) {
  const bool is_queued = is_delivery(classify_request(mark_, stored_in_turn()));
  refuse_turn(error{is_queued ? errc::later : why.code(), why.why()});
}

}  // namespace coppice::detail
