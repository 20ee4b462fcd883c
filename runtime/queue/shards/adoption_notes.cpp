// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/shards/adoption_notes_private.hpp>

#include <algorithm>
#include <span>
#include <utility>

namespace coppice::detail {

namespace {

/// Their deletion fits into one etcd transaction.
constexpr std::size_t rows_per_note = 100;
constexpr tick deletion_retry_ms = 500;

store::adoption_note note_of(std::span<const std::string> keys) {
  store::adoption_note made{keys.front()};
  for (const std::string& key : keys)
    made.prefix.erase(std::ranges::mismatch(made.prefix, key).in1, made.prefix.end());
  for (const std::string& key : keys) made.suffixes.push_back(key.substr(made.prefix.size()));
  return made;
}

}  // namespace

void adoption_notes::load(note stored) {
  for (std::string& key : stored.rows.row_keys()) keys_.insert(std::move(key));
  const std::uint64_t number = stored.number;
  last_note_ = std::max(last_note_, number);
  notes_.emplace(number, entry{std::move(stored)});
}

bool adoption_notes::may_scan(std::size_t shard) const {
  return std::ranges::none_of(notes_, [shard](const auto& x) {
    return x.second.what.shard == shard && x.second.retry_at != 0;
  });
}

std::uint64_t adoption_notes::begin_scan(std::optional<std::size_t> shard) {
  scans_.emplace(++last_scan_, shard);
  return last_scan_;
}

bool adoption_notes::claim(const std::string& key, std::size_t shard) {
  if (!keys_.insert(key).second && rules_.skip_noted_rows) return false;
  claimed_[shard].push_back(key);
  return true;
}

std::vector<adoption_notes::note> adoption_notes::end_scan(std::uint64_t scan) {
  scans_.erase(scan);
  forget_deleted();
  std::vector<note> added;
  for (const auto& [shard, keys] : std::exchange(claimed_, {}))
    for (std::size_t i = 0; i < keys.size(); i += rows_per_note) {
      const auto some = std::span{keys}.subspan(i, std::min(rows_per_note, keys.size() - i));
      added.push_back({++last_note_, shard, note_of(some)});
      notes_.emplace(last_note_, entry{added.back()});
    }
  return added;
}

std::vector<adoption_notes::note> adoption_notes::take_deletions(tick now) {
  std::vector<note> due;
  for (auto& [number, x] : notes_) {
    if (x.now != phase::noted && (x.now != phase::backing_off || x.retry_at > now)) continue;
    x.now = phase::deleting;
    due.push_back(x.what);
  }
  return due;
}

tick adoption_notes::next_retry() const {
  tick next = 0;
  for (const auto& [number, x] : notes_)
    if (x.now == phase::backing_off && (next == 0 || x.retry_at < next)) next = x.retry_at;
  return next;
}

void adoption_notes::on_deletion_failed(std::uint64_t number, tick now) {
  entry& x = notes_.at(number);
  x.now = phase::backing_off;
  x.retry_at = now + deletion_retry_ms;
}

void adoption_notes::on_deleted(std::uint64_t number) {
  entry& x = notes_.at(number);
  x.now = phase::deleted;
  x.retry_at = 0;
  if (rules_.scan_after_forgetting) x.last_stale_scan = last_scan_;
  forget_deleted();
}

/// A scan that began before a deletion may still return the rows, so their keys stay until it ends.
void adoption_notes::forget_deleted() {
  for (auto at = notes_.begin(); at != notes_.end();) {
    const entry& x = at->second;
    const auto may_return_rows = [&x](const auto& scan) {
      return scan.first <= x.last_stale_scan && scan.second.value_or(x.what.shard) == x.what.shard;
    };
    if (x.now != phase::deleted || std::ranges::any_of(scans_, may_return_rows)) {
      ++at;
      continue;
    }
    for (const std::string& key : x.what.rows.row_keys()) keys_.erase(key);
    at = notes_.erase(at);
  }
}

}  // namespace coppice::detail
