// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_list_private.hpp>

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace coppice::detail {

void key_list::on_time_passed(tick time) {
  for (auto& [node, s] : senders_) s.waited += s.is_late ? time : 0;
}

void key_list::on_check(std::uint32_t from, const placement_check& check) {
  sender& s = senders_[from];
  if (std::exchange(s.life, check.life) != check.life) {
    s.session = route_hash(std::to_string(life_) + '#' + std::to_string(++version_));
    s.waited = 0;
  }
  s.view = check.view;
  s.version = check.session == s.session ? check.version : 0;
}

/// The wait for a sender whose check is on its way has no limit, however slow its link is.
bool key_list::counts(sender& s, const placement_member& m) {
  // The sender may not have noticed that this node had lost it.
  if (!s.is_member) touch();
  if (std::exchange(s.announced_life, m.state.life) != m.state.life && s.life != m.state.life &&
      m.state.life != 0)
    s = {.announced_life = m.state.life};
  s.is_member = true;
  const bool is_stuck = m.bypass != bypass_level::none && !m.is_responding;
  // The time passes only while the host needs something from the sender.
  const bool is_behind = s.view != view_ || (is_stuck && s.version < held_version_);
  const bool is_late = s.life == 0 ? !expects_checks_ : is_behind;
  if (!is_late) s.waited = 0;
  s.is_late = is_late && !m.is_suspect && s.waited < patience_ms;
  needs_time_ = needs_time_ || s.is_late;
  if (s.life == 0) return is_late && s.waited < patience_ms;
  return !is_stuck || s.waited < patience_ms;
}

void key_list::observe(std::span<const placement_member> members, std::uint64_t view,
                       const member_test& is_skipped) {
  life_ = members.front().state.life;
  members = members.subspan(1);
  if (std::exchange(view_, view) != view) {
    view_version_ = ++version_;
    is_sealed_ = false;
  }
  std::erase_if(senders_, [members](const auto& each) {
    return each.second.is_member &&
           !std::ranges::binary_search(members, each.first, {}, &placement_member::node);
  });
  bool is_confirmed = view != 0;
  is_known_to_all_ = is_confirmed;
  is_agreed_ = true;
  needs_time_ = false;
  confirmed_ = std::numeric_limits<std::uint64_t>::max();
  for (const placement_member& m : members) {
    sender& s = senders_[m.node];
    if (!counts(s, m)) continue;
    const bool knows_view =
        s.view == view || (s.waited >= patience_ms && s.version >= view_version_);
    is_known_to_all_ = is_known_to_all_ && knows_view && s.version >= held_version_;
    if (is_skipped(m)) continue;
    confirmed_ = std::min(confirmed_, s.version);
    is_agreed_ = is_agreed_ && s.view == view;
    is_confirmed = is_confirmed && knows_view;
  }
  is_sealed_ = is_sealed_ || is_confirmed;
  bool has_news = false;
  for (auto& [node, s] : senders_) {
    const bool is_complete =
        is_sealed_ && s.is_member && (s.view == view || s.waited >= patience_ms);
    has_news = (!std::exchange(s.is_complete, is_complete) && is_complete) || has_news;
  }
  if (has_news) touch();
  forget_departed_keys();
}

void key_list::forget_departed_keys() {
  std::uint64_t read = version_;
  for (const auto& [node, s] : senders_)
    if (s.life != 0 && s.is_member) read = std::min(read, s.version);
  for (; !departures_.empty() && departures_.front() <= read; departures_.pop_front())
    if (const auto gone = changes_.extract(departures_.front())) versions_.erase(gone.mapped().key);
}

std::uint64_t key_list::set(const std::string& key, key_listing as) {
  changes_.erase(std::exchange(versions_[key], ++version_));
  changes_.emplace_hint(changes_.end(), version_, listed_key{key, as});
  if (as == key_listing::gone) departures_.push_back(version_);
  if (as == key_listing::held) held_version_ = version_;
  return version_;
}

key_listing key_list::find(const std::string& key) const {
  const auto found = versions_.empty() ? versions_.end() : versions_.find(key);
  return found == versions_.end() ? key_listing::gone : changes_.at(found->second).as;
}

host_report key_list::report_for(std::uint32_t node) const {
  constexpr std::size_t page_bytes = std::size_t{32} << 10, bytes_per_key = 6;
  const sender& s = senders_.at(node);
  host_report report{.session = s.session, .version = version_, .knows_sender = s.is_member};
  std::size_t bytes = 0;
  for (auto at = changes_.upper_bound(s.version); at != changes_.end(); ++at) {
    if (bytes >= page_bytes) {
      report.version = at->first - 1;
      report.asks_again = true;
      return report;
    }
    bytes += report.changes.emplace_back(at->second).key.size() + bytes_per_key;
  }
  report.is_complete = s.is_complete;
  report.asks_again = s.version < std::max(held_version_, s.view == view_ ? 0 : view_version_);
  return report;
}

}  // namespace coppice::detail
