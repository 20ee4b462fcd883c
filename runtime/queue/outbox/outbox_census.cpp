// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/outbox_census_private.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::uint32_t census_page_rows = 256;

}  // namespace

void outbox_census::begin_pass() {
  found_.clear();
  cursor_ = outbox_root;
}

std::optional<store::look> outbox_census::question() const {
  if (cursor_.empty()) return std::nullopt;
  return store::look{{}, census_page_rows, cursor_, end_of_prefix(std::string{outbox_root}), true};
}

void outbox_census::take(const store::record& answer) {
  for (const store::piece& row : answer.rows) {
    if (row.key < cursor_) continue;  // it is in a page that is counted already
    cursor_ = row.key + '\0';
    const auto key = parse_outbox_key(row.key);
    if (!key) continue;
    const auto [at, is_first] =
        found_.try_emplace(std::string{key->prefix}, partition_rows{key->receiver, key->partition});
    if (is_first) enter(at->first, at->second, row.key);
    if (is_first && at->second.messages > 0) continue;
    at->second.messages += key->messages;
    messages_in_page_ += key->messages;
    if (++rows_in_page_ < census_page_rows) continue;
    full_pages_[at->first].push_back({row.key, std::exchange(messages_in_page_, 0)});
    rows_in_page_ = 0;
  }
  if (answer.rows.size() == census_page_rows) return;
  cursor_.clear();
  std::erase_if(full_pages_, [this](const auto& x) { return !found_.contains(x.first); });
}

/// Counts the pages from earlier passes that still have rows, and skips them.
void outbox_census::enter(const std::string& prefix, partition_rows& rows,
                          std::string_view first_key) {
  rows_in_page_ = 0;
  messages_in_page_ = 0;
  const auto known = full_pages_.find(prefix);
  if (known == full_pages_.end()) return;
  std::deque<page>& pages = known->second;
  while (!pages.empty() && pages.front().last_key < first_key) pages.pop_front();
  for (const page& p : pages) rows.messages += p.messages;
  if (!pages.empty()) cursor_ = pages.back().last_key + '\0';
}

}  // namespace coppice::detail
