// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/schema_table.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>

#include <string_view>

namespace coppice::detail {

namespace {

/// More than the builds of an event need; a foreign producer may send any number of schemas.
constexpr std::size_t max_schemas = 600, max_schema_bytes = std::size_t{128} << 10;

}  // namespace

stored_schema schema_table::at(std::size_t number) const {
  std::size_t next = number + 1;
  const auto take = [&](char mark) {
    if (next == entries_.size() || !entries_[next].starts_with(mark)) return std::string_view{};
    return std::string_view{entries_[next++]}.substr(1);
  };
  return {entries_[number], take('#'), take('@')};
}

std::size_t schema_table::index_of(const stored_schema& of) const {
  std::size_t i = 0;
  while (i < entries_.size() && (entries_[i] != of.shape || at(i) != of)) ++i;
  return i;
}

std::uint32_t schema_table::number_of(stored_schema of) {
  if (index_of(of) == entries_.size()) {
    std::size_t bytes = 3 * of.shape.size() + 2 * of.names.size() + of.event.size();
    for (const std::string& entry : entries_) bytes += entry.size();
    const bool fits =
        of.shape.starts_with('{') && entries_.size() < max_schemas && bytes <= max_schema_bytes;
    if (!fits && of != own_.as_stored() && of != stored_schema{}) return number_of({});
    // An older release labels its messages with the first entry that agrees in the parts that it
    // knows. That entry must not have further parts.
    for (const stored_schema& x : {stored_schema{of.shape, {}}, {of.shape, of.names}, of}) {
      if (index_of(x) < entries_.size()) continue;
      entries_.emplace_back(x.shape);
      if (!x.names.empty()) entries_.push_back('#' + std::string{x.names});
      if (!x.event.empty()) entries_.push_back('@' + std::string{x.event});
    }
  }
  while (verdicts_.size() < entries_.size()) {
    const stored_schema theirs = at(verdicts_.size());
    verdicts_.push_back(
        {theirs.shape.empty() ? "it is not an event of this queue" : schema_conflict(theirs, own_),
         has_unknown_parts(own_.readable().shape, theirs.shape)});
  }
  return static_cast<std::uint32_t>(index_of(of));
}

}  // namespace coppice::detail
