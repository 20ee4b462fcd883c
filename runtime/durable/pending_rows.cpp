// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/pending_rows.hpp>

#include <coppice/actors/detail/assert.hpp>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string>

namespace coppice::detail {

struct pending_rows::key_index {
  // The approximate costs for one row. A visit compares its key with a range.
  static constexpr std::size_t visits_to_index = 32, visits_to_sort = 16;

  std::map<std::string, std::size_t, std::less<>> newest;  ///< positions in the list
  std::size_t covered = 0;  ///< later rows are not indexed yet
  /// False: it was built only to merge with another list. If such an index counted, each commit
  /// would make the next one build an index too.
  bool is_needed = false;
};

bool pending_rows::row_list::needs_index() const noexcept {
  return (index && index->is_needed) || visits > key_index::visits_to_index * rows.size();
}

const pending_rows::key_index& pending_rows::row_list::current_index() {
  if (!index) index = std::make_unique<key_index>();
  index->is_needed = needs_index();
  visits += rows.size() - index->covered;
  for (std::size_t& at = index->covered; at < rows.size(); ++at)
    index->newest.insert_or_assign(index->newest.end(), rows[at].key, at);
  return *index;
}

bool pending_rows::row_list::contains(std::string_view key) {
  if (needs_index()) return current_index().newest.contains(key);
  visits += rows.size();
  return std::ranges::any_of(rows, [key](const store::piece& row) { return row.key == key; });
}

void pending_rows::row_list::move_to_end_of(row_list& earlier) {
  for (store::piece& row : rows) earlier.rows.push_back(std::move(row));
  clear();
}

void pending_rows::row_list::clear() noexcept {
  rows.clear();
  index.reset();
  visits = 0;
}

pending_rows::pending_rows() noexcept = default;
pending_rows::~pending_rows() = default;

void pending_rows::add_to_commit_once(store::piece row) {
  if (!next_.contains(row.key)) add_to_commit(std::move(row));
}

std::size_t pending_rows::stage_turn() {
  std::size_t bytes = 0;
  for (const store::piece& row : turn_.rows) bytes += row.key.size() + row.value.size();
  turn_.move_to_end_of(next_);
  return bytes;
}

const std::vector<store::piece>& pending_rows::start_commit() noexcept {
  require(sent_.rows.empty(), "an actor has only one commit in flight");
  sent_ = std::exchange(next_, {});
  return sent_.rows;
}

void pending_rows::on_commit_postponed() {
  next_.move_to_end_of(sent_);
  next_ = std::exchange(sent_, {});
}

std::vector<const store::piece*> pending_rows::find(const query& wanted) {
  const std::array all{&turn_, &next_, &sent_};
  const auto lists = std::span{all}.subspan(wanted.with_turn ? 0 : 1);
  return std::ranges::any_of(lists, &row_list::needs_index) ? find_in_indexes(lists, wanted)
                                                            : find_by_comparing(lists, wanted);
}

std::vector<const store::piece*> pending_rows::find_by_comparing(std::span<row_list* const> lists,
                                                                 const query& wanted) {
  std::vector<const store::piece*> found;
  for (row_list* const list : lists) {
    const std::size_t before = found.size();
    for (auto row = list->rows.rbegin(); row != list->rows.rend(); ++row)
      if (row->key >= wanted.from && row->key < wanted.to) found.push_back(&*row);
    list->visits += list->rows.size() + key_index::visits_to_sort * (found.size() - before);
  }
  std::ranges::stable_sort(found, {}, &store::piece::key);
  std::size_t kept = 0, values = 0;
  for (const store::piece* const row : found) {
    if (values == wanted.max_values) break;
    if (kept > 0 && found[kept - 1]->key == row->key) continue;
    found[kept++] = row;
    if (!row->value.empty()) ++values;
  }
  found.resize(kept);
  return found;
}

std::vector<const store::piece*> pending_rows::find_in_indexes(std::span<row_list* const> lists,
                                                               const query& wanted) {
  std::vector<const store::piece*> found;
  for (std::size_t values = 0; values < wanted.max_values;) {
    const store::piece* lowest = nullptr;
    for (row_list* const list : lists) {
      if (list->rows.empty()) continue;
      const auto& keys = list->current_index().newest;
      const auto at =
          found.empty() ? keys.lower_bound(wanted.from) : keys.upper_bound(found.back()->key);
      if (at != keys.end() && (lowest ? at->first < lowest->key : at->first < wanted.to))
        lowest = &list->rows[at->second];
    }
    if (!lowest) break;
    found.push_back(lowest);
    if (!lowest->value.empty()) ++values;
  }
  return found;
}

void pending_rows::add_to_turn(store::piece row) { turn_.rows.push_back(std::move(row)); }

void pending_rows::add_to_commit(store::piece row) { next_.rows.push_back(std::move(row)); }

}  // namespace coppice::detail
