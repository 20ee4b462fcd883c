// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_sweep_private.hpp>

#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

row_sweep::row_sweep(options how) : how_(std::move(how)), cursor_(how_.from) {}

std::optional<store::look> row_sweep::question() const {
  const auto up_to = [this](std::size_t rows) {
    return static_cast<std::uint32_t>(std::min<std::size_t>(rows, max_rows_));
  };
  if (is_deleting()) {
    // Most of a journal may be live, so the reads grow with the expired rows that they find.
    constexpr std::size_t usual_rows = 100;
    const generation& x = unfinished_.front();
    const std::size_t rows = std::max(
        {std::min<std::size_t>(usual_rows, how_.page_rows), 4 * x.last_expired, 2 * last_expired_});
    const bool needs_times = how_.reads_ages && x.head.generation == x.place.generation;
    return store::look{{}, up_to(rows), x.next, end_of_prefix(x.place.prefix), !needs_times};
  }
  if (is_batch_complete_)
    return store::look{{},
                       up_to(std::max<std::size_t>(how_.page_rows, batch_.size())),
                       batch_.front().record,
                       batch_.back().record + '\0'};
  if (cursor_ >= how_.to) return std::nullopt;
  const std::uint32_t rows = cursor_ == how_.from ? up_to(how_.page_rows) : max_rows_;
  return store::look{{}, single_reads_left_ > 0 ? 1 : rows, cursor_, how_.to, !how_.reads_ages};
}

void row_sweep::take(std::vector<store::piece> rows, std::int64_t now) {
  if (!is_deleting())
    return is_batch_complete_ ? take_records(rows, now) : take_page(std::move(rows), now);
  generation x = std::move(unfinished_.front());
  unfinished_.pop_front();
  x.next = rows.empty() ? std::string{} : rows.back().key + '\0';
  for (store::piece& row : rows) x.rows.push_back(listed(std::move(row)));
  if (!rows.empty()) last_expired_ = count_expired(x, now);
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

void row_sweep::take_page(std::vector<store::piece> rows, std::int64_t now) {
  constexpr std::size_t max_batch_bytes = std::size_t{4} << 20;
  const std::size_t before = batch_.size();
  if (rows.empty()) cursor_ = how_.to;
  for (store::piece& row : rows) {
    if (batch_.size() == before || !row.key.starts_with(batch_.back().place.prefix)) {
      if (batch_.size() > before) batch_.back().next.clear();  // the page had all its rows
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
    x.next.assign(row.key) += '\0';
    batch_bytes_ += row.key.size();
    x.rows.push_back(listed(std::move(row)));
  }
  choose_page_size(was_wasteful(rows.size(), batch_.size() - before, now));
  is_batch_complete_ = !batch_.empty() && (cursor_ >= how_.to || batch_.size() >= how_.page_rows ||
                                           batch_bytes_ >= max_batch_bytes);
  // The key `a` sorts before `a-1` among records, but after it among rows.
  if (is_batch_complete_) std::ranges::stable_sort(batch_, {}, &generation::record);
}

/// Whether the page with the batch's last `generations` has found few of them, and few old entries.
bool row_sweep::was_wasteful(std::size_t rows, std::size_t generations, std::int64_t now) const {
  constexpr std::size_t rows_worth_a_read = 500, rows_worth_a_deletion = 10;
  if (generations >= std::clamp<std::size_t>(max_rows_ / rows_worth_a_read, 2, 20)) return false;
  std::size_t old = 0;
  for (std::size_t i = batch_.size() - generations; i < batch_.size(); ++i) {
    const limits own = how_.limits_of(batch_[i].place);
    for (const listed_row& row : batch_[i].rows) old += is_too_old(row, own, now) ? 1 : 0;
  }
  return old * rows_worth_a_deletion < rows;
}

/// The next page begins after the last generation of this one, however many rows that has.
void row_sweep::choose_page_size(bool after_wasteful_page) {
  constexpr std::uint32_t max_single_reads = 256;
  if (single_reads_left_ > 0) {
    --single_reads_left_;
    return;
  }
  single_reads_left_ = after_wasteful_page ? single_reads_ : 0;
  single_reads_ = after_wasteful_page ? std::min(4 * single_reads_ + 3, max_single_reads) : 0;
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
  // No record has a generation's prefix as its key, so the change only deletes its rows.
  if (expired > 0) deletions_.push_back({which.place.prefix, 0, {}});
  for (std::size_t i = 0; i < expired; ++i)
    deletions_.back().pieces.push_back({std::move(which.rows[i].key), {}});
  if (expired < which.rows.size()) {
    oldest_kept_ = std::min(oldest_kept_, which.rows[expired].time);
  } else if (!which.next.empty()) {
    which.rows = std::vector<listed_row>{};  // also frees the capacity
    which.last_expired = expired;
    unfinished_.push_back(std::move(which));  // a busy journal must not hold up the others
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
    return ordered_bits(row.key) < first || is_too_old(row, own, now);
  };
  return static_cast<std::size_t>(std::ranges::find_if_not(of.rows, is_expired) - of.rows.begin());
}

bool row_sweep::is_too_old(const listed_row& row, const limits& own,
                           std::int64_t now) const noexcept {
  return own.max_age_ms > 0 && now > 0 && row.time < now - own.max_age_ms &&
         row.time >= how_.oldest_deletable;
}

}  // namespace coppice::detail
