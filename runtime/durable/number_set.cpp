// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/number_set.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

/// The first range that ends at or after `n`.
template <class Ranges>
auto range_at(Ranges& all, std::uint64_t n) {
  return std::lower_bound(all.begin(), all.end(), n,
                          [](const number_set::range& r, std::uint64_t x) { return r.to < x; });
}

}  // namespace

bool number_set::has_any(std::uint64_t from, std::uint64_t to) const noexcept {
  const auto at = range_at(ranges, from);
  return at != ranges.end() && at->from <= to;
}

void number_set::add(std::uint64_t from, std::uint64_t to) {
  const auto first = range_at(ranges, from == 0 ? 0 : from - 1);
  auto last = first;
  while (last != ranges.end() && (last->from <= to || last->from - 1 == to)) ++last;
  if (first == last) {
    ranges.insert(first, {from, to});
    return;
  }
  *first = {std::min(from, first->from), std::max(to, std::prev(last)->to)};
  ranges.erase(std::next(first), last);
}

void number_set::remove(std::uint64_t from, std::uint64_t to) {
  auto at = range_at(ranges, from);
  if (at != ranges.end() && at->from < from) {
    const range rest{to + 1, at->to};
    at->to = from - 1;
    ++at;
    if (rest.from <= rest.to) {
      ranges.insert(at, rest);
      return;
    }
  }
  auto last = at;
  while (last != ranges.end() && last->to <= to) ++last;
  if (last != ranges.end() && last->from <= to) last->from = to + 1;
  ranges.erase(at, last);
}

}  // namespace coppice::detail
