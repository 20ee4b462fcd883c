// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/reply_cache_private.hpp>

#include <algorithm>
#include <tuple>
#include <utility>

namespace coppice::dashboard {

bool reply_cache::key::operator<(const key& other) const {
  return std::tie(node, route, query) < std::tie(other.node, other.route, other.query);
}

std::optional<std::uint64_t> reply_cache::begin(const key& read, time_point now) {
  std::erase_if(entries_, [now](const auto& each) {
    return now - std::max(each.second.sent_at, each.second.replied_at) >= kept_for;
  });
  if (entries_.size() == max_entries && !entries_.contains(read)) {
    const auto rank = [](const auto& each) {
      return std::tuple{each.first.route == "summary",
                        std::max(each.second.sent_at, each.second.replied_at)};
    };
    entries_.erase(
        std::min_element(entries_.begin(), entries_.end(),
                         [&](const auto& a, const auto& b) { return rank(a) < rank(b); }));
  }
  entry& e = entries_[read];
  if (e.ticket != 0 || (e.reply && now - e.replied_at < fresh_for)) return std::nullopt;
  e.sent_at = now;
  return e.ticket = ++last_ticket_;
}

void reply_cache::finish(const key& read, std::uint64_t ticket, node_reply reply, time_point now) {
  const auto found = entries_.find(read);
  if (found != entries_.end() && found->second.ticket == ticket)
    found->second = {.reply = std::move(reply), .replied_at = now};
}

const reply_cache::entry* reply_cache::find(const key& read) const {
  const auto found = entries_.find(read);
  return found == entries_.end() ? nullptr : &found->second;
}

std::optional<reply_cache::time_point> reply_cache::waiting_since(const key& read) const {
  const lane wanted = find_route(read.route)->lane;
  std::optional<time_point> oldest;
  for (const auto& [other, e] : entries_)
    if (e.ticket != 0 && other.node == read.node && find_route(other.route)->lane == wanted)
      oldest = std::min(oldest.value_or(e.sent_at), e.sent_at);
  return oldest;
}

}  // namespace coppice::dashboard
