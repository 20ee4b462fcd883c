// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/index_fill_private.hpp>

#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

index_fill::index_fill(const declared_index& of, removed_fields removed, bool rechecks)
    : index_(of),
      removed_(std::move(removed)),
      records_(actor_record_key(of.group, {})),
      rechecks_(rechecks),
      cursor_(records_) {}

const std::string& index_fill::scanned_prefix() const noexcept {
  return step_ == step::sum_records || step_ == step::add_rows ? records_ : index_.prefix;
}

std::string index_fill::row_for(std::string actor, const std::string& record) {
  last_actor_ = std::move(actor);
  auto row = index_.row_key_in(record, last_actor_);
  const std::string why = row ? removed_.reuse_in(record, *index_.own) : row.error().why()->what;
  if (why.empty()) return std::move(*row);
  throw bad_result{
      error{errc::invalid, "the record of '" + last_actor_ + "' cannot be read: " + why}};
}

std::optional<store::look> index_fill::question() const {
  if (step_ == step::done || !doubts_.empty()) return std::nullopt;
  return store::look{{}, page_rows_, cursor_, end_of_prefix(scanned_prefix())};
}

void index_fill::take(const std::vector<store::piece>& rows) {
  constexpr std::size_t buckets = 65'536;
  if (rows.empty()) {
    step_ = static_cast<step>(static_cast<int>(step_) + 1);
    if (step_ == step::remove_rows && std::ranges::count(sums_, 0U) == std::ssize(sums_))
      step_ = step::done;
    cursor_ = scanned_prefix();
    rows_read_ = 0;
    return;
  }
  rows_read_ += rows.size();
  cursor_ = rows.back().key + '\0';
  sums_.resize(buckets);
  const bool has_records = &scanned_prefix() == &records_;
  for (const store::piece& x : rows) {
    std::string actor =
        has_records ? from_key_segment(std::string_view{x.key}.substr(records_.size())) : x.value;
    std::uint64_t& sum = sums_[route_hash(actor) % buckets];
    if (step_ > step::sum_rows && sum == 0) continue;
    std::string row = has_records ? row_for(actor, x.value) : x.key;
    if (row.empty()) continue;
    if (step_ == step::add_rows) writes_.push_back({row, actor});
    if (step_ <= step::sum_rows) sum ^= std::hash<std::string>{}(row);
    else if (rechecks_ || step_ != step::add_rows)
      doubts_.push_back({std::move(row), std::move(actor)});
  }
}

std::vector<std::string> index_fill::begin_checks() {
  checking_ = std::exchange(doubts_, {});
  return keys_to_check();
}

std::string index_fill::record_key(const doubt& x) const { return records_ + key_segment(x.actor); }

std::vector<std::string> index_fill::keys_to_check() const {
  std::vector<std::string> keys;
  keys.reserve(checking_.size());
  for (const doubt& x : checking_) keys.push_back(record_key(x));
  return keys;
}

/// While rows are added, the doubts are those of one page of records, in the order of their keys.
std::optional<store::look> index_fill::scan_for_checks() const {
  constexpr std::size_t fewest = 32;
  if (step_ != step::add_rows || checking_.size() < fewest) return std::nullopt;
  return store::look{
      {}, page_rows_, record_key(checking_.front()), record_key(checking_.back()) + '\0'};
}

std::vector<std::string> index_fill::check_scanned(const std::vector<store::piece>& rows) {
  const std::string deleted;
  std::size_t checked = 0;
  for (; checked < checking_.size(); ++checked) {
    const std::string key = record_key(checking_[checked]);
    const auto found = std::ranges::lower_bound(rows, key, {}, &store::piece::key);
    if (found == rows.end()) break;  // the answer may have been cut short
    check(checked, found->key == key ? found->value : deleted);
  }
  checking_.erase(checking_.begin(), checking_.begin() + static_cast<std::ptrdiff_t>(checked));
  return keys_to_check();
}

std::uint8_t index_fill::step_number() const noexcept {
  return static_cast<std::uint8_t>(static_cast<int>(std::min(step_, step::add_rows)) + 1);
}

void index_fill::check(std::size_t position, const std::string& record) {
  doubt& x = checking_[position];
  if ((row_for(x.actor, record) == x.row) == x.exists) return;
  x.exists = !x.exists;
  writes_.push_back({x.row, x.exists ? x.actor : ""});
  if (rechecks_) doubts_.push_back(std::move(x));
}

}  // namespace coppice::detail
