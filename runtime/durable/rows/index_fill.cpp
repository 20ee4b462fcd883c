// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/index_fill_private.hpp>

#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

index_fill::index_fill(const declared_index& of, removed_fields removed, std::uint32_t page_rows,
                       bool rechecks)
    : index_(of),
      removed_(std::move(removed)),
      records_(actor_record_key(of.group, {})),
      page_rows_(page_rows),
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
  return store::look{
      {},
      step_ <= step::sum_rows ? page_rows_ : std::min(page_rows_, rows_per_background_write),
      cursor_,
      end_of_prefix(scanned_prefix())};
}

void index_fill::take(const std::vector<store::piece>& rows) {
  constexpr std::size_t buckets = 65'536;
  if (rows.empty()) {
    step_ = static_cast<step>(static_cast<int>(step_) + 1);
    if (step_ == step::remove_rows && std::ranges::count(sums_, 0U) == std::ssize(sums_))
      step_ = step::done;
    cursor_ = scanned_prefix();
    return;
  }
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
  std::vector<std::string> keys;
  keys.reserve(checking_.size());
  for (const doubt& x : checking_) keys.push_back(records_ + key_segment(x.actor));
  return keys;
}

void index_fill::check(std::size_t position, const std::string& record) {
  doubt& x = checking_[position];
  if ((row_for(x.actor, record) == x.row) == x.exists) return;
  x.exists = !x.exists;
  writes_.push_back({x.row, x.exists ? x.actor : ""});
  if (rechecks_) doubts_.push_back(std::move(x));
}

}  // namespace coppice::detail
