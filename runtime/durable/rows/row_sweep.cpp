// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_sweep_private.hpp>

#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

row_sweep::row_sweep(options how)
    : how_(std::move(how)), cursor_(how_.from), page_rows_(how_.page_rows) {}

std::optional<store::look> row_sweep::question() const {
  if (is_deleting()) {
    const generation& x = unfinished_.front();
    const bool needs_times = how_.reads_ages && x.head.generation == x.place.generation;
    return store::look{
        {}, rows_per_background_write, x.next, end_of_prefix(x.place.prefix), !needs_times};
  }
  if (is_batch_complete_)
    return store::look{{},
                       std::min(how_.page_rows, max_rows_),
                       batch_.front().record,
                       batch_.back().record + '\0'};
  if (cursor_ >= how_.to) return std::nullopt;
  return store::look{{},
                     single_reads_left_ > 0 ? 1 : std::min(page_rows_, max_rows_),
                     cursor_,
                     how_.to,
                     !how_.reads_ages};
}

void row_sweep::take(std::vector<store::piece> rows, std::int64_t now) {
  if (!is_deleting())
    return is_batch_complete_ ? take_records(rows, now) : take_page(std::move(rows));
  generation x = std::move(unfinished_.front());
  unfinished_.pop_front();
  x.next = rows.empty() ? std::string{} : rows.back().key + '\0';
  for (store::piece& row : rows) x.rows.push_back(listed(std::move(row)));
  judge(std::move(x), now);
}

std::vector<store::change> row_sweep::take_deletions() { return std::exchange(deletions_, {}); }

std::optional<std::string> row_sweep::resume_point() const {
  if (!batch_.empty() || is_deleting()) return std::nullopt;
  return cursor_;
}

// ---- listing ------------------------------------------------------------------------------------

row_sweep::listed_row row_sweep::listed(store::piece row) const {
  dedup_table header;
  const bool has_time = how_.reads_ages && !row.value.empty() && parse_record(row.value, header);
  return {std::move(row.key), has_time ? header.appended_at : never};
}

void row_sweep::take_page(std::vector<store::piece> rows) {
  constexpr std::size_t max_batch_bytes = std::size_t{4} << 20;
  const std::size_t before = batch_.size();
  if (rows.empty()) cursor_ = how_.to;
  for (store::piece& row : rows) {
    if (batch_.size() == before || !row.key.starts_with(batch_.back().place.prefix)) {
      if (batch_.size() > before && batch_.back().rows.size() < rows_per_background_write)
        batch_.back().next.clear();  // the page had all its rows
      std::optional<row_place> place = row_place::of(row.key);
      if (!place) {
        cursor_ = row.key + '\0';
        continue;
      }
      std::string record = actor_record_key(place->group, place->actor);
      std::string from = std::exchange(cursor_, end_of_prefix(place->prefix));
      batch_.push_back({std::move(*place), std::move(record), {}, std::move(from)});
    }
    generation& x = batch_.back();
    if (x.rows.size() == rows_per_background_write) continue;
    x.next.assign(row.key) += '\0';
    batch_bytes_ += row.key.size();
    x.rows.push_back(listed(std::move(row)));
  }
  choose_page_size(rows.size(), batch_.size() - before);
  is_batch_complete_ = !batch_.empty() && (cursor_ >= how_.to || batch_.size() >= how_.page_rows ||
                                           batch_bytes_ >= max_batch_bytes);
  // The key `a` sorts before `a-1` among records, but after it among rows.
  if (is_batch_complete_) std::ranges::stable_sort(batch_, {}, &generation::record);
}

/// The next page begins after the last generation of this one, however many rows that has.
void row_sweep::choose_page_size(std::size_t rows, std::size_t generations) {
  constexpr std::uint32_t long_page_factor = 10, max_single_reads = 256;
  constexpr std::size_t few_rows_each = 4, rows_worth_a_read = 500;
  const auto few_generations = std::clamp<std::size_t>(max_rows_ / rows_worth_a_read, 2, 20);
  if (single_reads_left_ > 0) {
    --single_reads_left_;
    return;
  }
  page_rows_ = how_.page_rows * (rows > few_rows_each * generations ? long_page_factor : 1);
  const bool was_wasteful = generations < few_generations;
  single_reads_left_ = was_wasteful ? single_reads_ : 0;
  single_reads_ = was_wasteful ? std::min(4 * single_reads_ + 3, max_single_reads) : 0;
}

// ---- deciding -----------------------------------------------------------------------------------

/// A page proves that a record is absent only up to its last key, because it may be cut short.
void row_sweep::take_records(const std::vector<store::piece>& records, std::int64_t now) {
  while (!batch_.empty() && (records.empty() || batch_.front().record <= records.back().key)) {
    generation x = std::move(batch_.front());
    batch_.pop_front();
    const auto found = std::ranges::lower_bound(records, x.record, {}, &store::piece::key);
    const bool exists = found != records.end() && found->key == x.record;
    auto head = head_in_record(exists ? found->value : std::string_view{}, x.place.name);
    if (!head) continue;  // the rows of a damaged record, or of a newer format, stay
    x.head = std::move(*head);
    if (how_.stays_in_generation || count_expired(x, now) == 0) {
      judge(std::move(x), now);
    } else {
      x.rows.clear();
      x.next = x.listed_from;
      unfinished_.push_back(std::move(x));
    }
  }
  is_batch_complete_ = !batch_.empty();
  if (batch_.empty()) batch_bytes_ = 0;
}

void row_sweep::judge(generation which, std::int64_t now) {
  const std::size_t expired = count_expired(which, now);
  for (std::size_t i = 0; i < expired; ++i) {
    // No record has a generation's prefix as its key, so the change only deletes its rows.
    if (deletions_.empty() || deletions_.back().pieces.size() == rows_per_background_write)
      deletions_.push_back({which.place.prefix, 0, {}});
    deletions_.back().pieces.push_back({std::move(which.rows[i].key), {}});
  }
  if (expired < which.rows.size()) {
    oldest_kept_ = std::min(oldest_kept_, which.rows[expired].time);
  } else if (!which.next.empty()) {
    which.rows.clear();
    unfinished_.push_front(std::move(which));
  }
}

/// Only leading rows expire, so that a journal has no gaps even if its clock went back.
std::size_t row_sweep::count_expired(const generation& of, std::int64_t now) const {
  if (of.head.generation != of.place.generation) return of.rows.size();
  if (of.head.kind != collection_kind::journal) return 0;
  const limits own = how_.limits_of(of.place);
  std::uint64_t first = of.head.first;
  if (own.max_entries > 0 && of.head.last > own.max_entries)
    first = std::max(first, of.head.last - own.max_entries + 1);
  const auto is_expired = [&](const listed_row& row) {
    return ordered_bits(row.key) < first ||
           (own.max_age_ms > 0 && now > 0 && row.time < now - own.max_age_ms);
  };
  return static_cast<std::size_t>(std::ranges::find_if_not(of.rows, is_expired) - of.rows.begin());
}

}  // namespace coppice::detail
