// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/scan_private.hpp>

#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <set>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::uint32_t rows_per_page = 256;
constexpr std::size_t sampled_rows = 512, sampled_bytes = std::size_t{4} << 20;

/// Messages move from `o/` and `w/` to `q/`, and the records of partitions list their schemas.
/// Replies move from `s/` to `i/`.
std::vector<std::string> all_roots() { return {"m/", "o/", "w/", "q/", "s/", "i/", "u/", "k/"}; }

std::string inbox_segment(const std::string& id) {
  return key_segment(derived_id(id, ".inbox")) + '/';
}

/// Messages are read twice, because a retry can move one to a row that the scan has passed.
void add_event_prefixes(const std::string& id, std::vector<std::string>& to) {
  const std::string own = key_segment(id) + '/';
  for (int pass = 0; pass < 2; ++pass)
    to.insert(to.end(), {"o/" + own, "w/" + own, "q/" + inbox_segment(id), "q/" + own});
}

}  // namespace

catalog_scan::catalog_scan(std::vector<std::string> prefixes, bool is_sample, std::size_t shards)
    : prefixes_(std::move(prefixes)),
      is_sample_(is_sample),
      shards_(shards),
      cursor_(prefixes_.front()) {}

catalog_scan catalog_scan::sample(std::size_t shards) { return {all_roots(), true, shards}; }
catalog_scan catalog_scan::everything(std::size_t shards) { return {all_roots(), false, shards}; }

/// The catalog comes first, so that what is registered meanwhile does not count as unused.
catalog_scan catalog_scan::of(const std::string& id, std::size_t shards) {
  const std::string own = key_segment(id) + '/';
  std::vector<std::string> prefixes{"k/" + own, "m/" + own};
  add_event_prefixes(id, prefixes);
  prefixes.insert(prefixes.end(), {"s/" + inbox_segment(id), "s/" + own, "i/" + own});
  return {std::move(prefixes), false, shards};
}

std::optional<store::look> catalog_scan::question() const {
  if (at_ == prefixes_.size()) return std::nullopt;
  return store::look{{}, rows_per_page, cursor_, end_of_prefix(prefixes_[at_])};
}

void catalog_scan::begin_next_range() {
  do {
    shard_ = (shard_ + 1) % shards_;
  } while (shard_ != 0 && (skipped_shards_ >> shard_ & 1) != 0);
  if (shard_ == 0) ++at_;
  if (at_ < prefixes_.size()) cursor_ = prefixes_[at_];
  range_.clear();
}

void catalog_scan::skip_shard() {
  skipped_shards_ |= 1U << shard_;
  begin_next_range();
}

stored_schemas catalog_scan::summary(bool is_catalog_complete,
                                     const stored_schemas& earlier) const {
  stored_schemas now = census_.summary();
  now.is_complete = (now.is_complete || is_catalog_complete) && skipped_shards_ == 0;
  if (skipped_shards_ == 0) return now;
  std::set<std::uint64_t> found;
  for (const catalog_entry& entry : now.entries) found.insert(entry.identity());
  for (const catalog_entry& entry : earlier.entries)
    if (!found.contains(entry.identity())) now.entries.push_back(entry);
  return now;
}

void catalog_scan::take(const store::record& answer) {
  if (answer.rows.empty()) begin_next_range();
  for (const store::piece& row : answer.rows) {
    if (row.key < cursor_) continue;
    cursor_ = row.key + '\0';
    census_.add(row);
    if (!is_sample_ || row.key.front() == 'u' || row.key.front() == 'k') continue;
    if (range_.empty() || !row.key.starts_with(range_)) {
      range_ = row.key.substr(0, row.key.find('/', 2) + 1);
      range_rows_ = range_bytes_ = 0;
    }
    range_bytes_ += row.value.size();
    if (range_.empty() || (++range_rows_ < sampled_rows && range_bytes_ < sampled_bytes)) continue;
    census_.skip_range_of(row.key);
    cursor_ = end_of_prefix(range_);
  }
}

void catalog_scan::look_for_dropped_events(const build_description& build) {
  if (!std::exchange(is_sample_, false)) return;
  const schema_census::entry_map found = census_.found();
  std::set<std::string> ids;
  for (const catalog_entry& entry : census_.summary().entries)
    if (is_dropped_event(entry, build) && !found.contains(entry.identity())) ids.insert(entry.id);
  for (const std::string& id : ids) {
    add_event_prefixes(id, prefixes_);
    census_.unskip_events_of(id);
  }
  if (!ids.empty()) cursor_ = prefixes_[at_];
}

std::vector<store::piece> catalog_scan::missing_rows() const {
  std::vector<store::piece> rows;
  for (const auto& [identity, entry] : census_.found())
    if (entry.role != data_role::subscription && !census_.registered().contains(identity))
      rows.push_back(entry.as_row());
  return rows;
}

std::vector<store::piece> catalog_scan::unused_rows(const std::vector<catalog_entry>& written,
                                                    bool is_broker_drained) const {
  std::vector<catalog_entry> used = written;
  for (const auto& found : census_.found()) used.push_back(found.second);
  std::vector<store::piece> rows;
  for (const auto& [identity, entry] : census_.registered()) {
    const auto is_same = [&x = entry](const catalog_entry& y) {
      return x.as_stored() == y.as_stored() &&
             (x.role == data_role::dead_letter) == (y.role == data_role::dead_letter);
    };
    if (std::ranges::none_of(used, is_same) &&
        (is_broker_drained || entry.role != data_role::broker_message))
      rows.push_back({entry.as_row().key, {}});
  }
  return rows;
}

std::optional<store::piece> removed_fields_row(const stored_schemas& stored,
                                               const std::string& group, const schema& state) {
  const removed_fields before =
      stored.removed.contains(group) ? stored.removed.at(group) : removed_fields{};
  removed_fields now = before;
  for (const catalog_entry& entry : stored.entries)
    if (entry.id == group && entry.role == data_role::state)
      now.note_build(entry.as_stored(), state);
  if (now == before) return std::nullopt;
  return store::piece{removed_fields_key(group), row_value(now)};
}

bool should_record_keys(const stored_schemas& stored, const std::string& group,
                        const key_definitions& own, bool has_written) {
  const stored_keys keys = stored.keys.contains(group) ? stored.keys.at(group) : stored_keys{};
  if (keys.recorded.events == own) return false;
  if (stored.has_records(group)) return key_change(keys, own).empty();
  // An unused group gets no row, because the next build may write before it has read the store.
  return has_written || !keys.recorded.events.empty();
}

}  // namespace coppice::detail
