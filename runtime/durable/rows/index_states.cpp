// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/index_states_private.hpp>

#include <coppice/runtime/durable/rows/index_query_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>

namespace coppice::detail {

index_states::index_states(const declared_index& of, const find_keys& query,
                           std::span<const store::piece> rows, removed_fields removed)
    : index_(of),
      matching_(rows_for_query(of, {query.equal, query.from, query.to})),
      rows_(rows),
      removed_(std::move(removed)) {}

/// The first records show how many more can be read at once within about a page's memory.
std::vector<std::string> index_states::records_to_read() const {
  constexpr std::size_t min_reads = 4, max_reads = 32;
  const std::size_t wanted =
      taken_ == 0 ? min_reads : std::clamp(max_page_bytes / largest_record_, min_reads, max_reads);
  std::vector<std::string> keys;
  for (std::size_t i = taken_; !is_full_ && i < rows_.size() && keys.size() < wanted; ++i)
    keys.push_back(actor_record_key(index_.group, rows_[i].value));
  return keys;
}

result<void> index_states::take(const std::string& record) {
  if (is_full_) return {};
  largest_record_ = std::max(largest_record_, record.size());
  const std::string& actor = rows_[taken_].value;
  std::string json;
  const result<std::string> row = index_.row_key_in(record, actor, &json);
  if (!row) return row.error();
  if (std::string why = removed_.reuse_in(record, *index_.own); !why.empty())
    return error{errc::invalid, std::move(why)};
  if (*row >= matching_.first && *row < matching_.second) {
    page_bytes_ += json.size();
    is_full_ = page_bytes_ > max_page_bytes && !page_.keys.empty();
    if (is_full_) return {};
    page_.keys.push_back(actor);
    page_.states.push_back(std::move(json));
  }
  ++taken_;
  return {};
}

}  // namespace coppice::detail
