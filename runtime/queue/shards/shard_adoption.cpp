// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/shards/shard_adoption_private.hpp>

#include <coppice/runtime/queue/partition_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <utility>

namespace coppice::detail {

partition::shard_adoption::shard_adoption(partition& of,
                                          std::shared_ptr<const store::shard_set> shards)
    : of_(of),
      shards_(std::move(shards)),
      own_(shards_->index_of(of.record_.record())),
      rules_(context_of(of.here_).rules),
      notes_(rules_) {}

std::size_t partition::shard_adoption::shard_of_row(const std::string& key) const {
  return store::shard_of(key, {}, shards_->size());
}

void partition::shard_adoption::load_note(std::uint64_t number, const store::piece& row) {
  store::adoption_note stored;
  if (!read_value(row.value, stored) || stored.suffixes.empty())
    throw bad_result{error{errc::invalid,
                           "the adoption note '" + row.key + "' on shard " + std::to_string(own_) +
                               " is damaged; restore a backup, or delete that row, which may "
                               "repeat up to 100 outbox rows",
                           of_.here_.path()}};
  const std::size_t shard = shard_of_row(stored.prefix + stored.suffixes.front());
  notes_.load({number, shard, std::move(stored)});
}

std::uint64_t partition::shard_adoption::begin_scan(const store::address& at) {
  for (std::size_t i = 0; i < shards_->size(); ++i)
    if (detail_ref::get(shards_->each[i]) == detail_ref::get(at)) return notes_.begin_scan(i);
  return notes_.begin_scan(std::nullopt);
}

/// The deletions precede the next scan, so that it does not read the same rows again.
void partition::shard_adoption::end_scan(std::uint64_t scan) {
  for (const adoption_notes::note& added : notes_.end_scan(scan)) {
    of_.write(of_.names_.row_key('n', added.number), added.rows);
    if (!rules_.forget_after_delete) of_.erase(of_.names_.row_key('n', added.number));
  }
  delete_noted_rows();
}

void partition::shard_adoption::delete_noted_rows() {
  for (const adoption_notes::note& due : notes_.take_deletions(of_.here_.now())) {
    // The other shard has no record with the note's key, so the change only deletes its rows.
    store::change deletion{of_.names_.row_key('n', due.number), 0, {}};
    for (std::string& key : due.rows.row_keys()) deletion.pieces.push_back({std::move(key), {}});
    of_.ask_store(
        shards_->each[due.shard], std::move(deletion),
        [this, number = due.number](const result<store::written>& outcome) {
          on_deletion(number, outcome);
        },
        rules_.delete_after_commit);
  }
  if (const tick next = notes_.next_retry()) of_.wake_at(next);
}

void partition::shard_adoption::on_deletion(std::uint64_t number,
                                            const result<store::written>& outcome) {
  if (!outcome || outcome->version == 0) return notes_.on_deletion_failed(number, of_.here_.now());
  notes_.on_deleted(number);
  if (of_.closed_) return;  // the next owner drops the note
  of_.touch();
  of_.erase(of_.names_.row_key('n', number));
}

}  // namespace coppice::detail
