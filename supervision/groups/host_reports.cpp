// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/host_reports_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void host_reports::observe(std::span<const placement_member> members, std::uint64_t view) {
  life_ = members.front().state.life;
  const bool is_new_view = std::exchange(view_, view) != view;
  std::map<std::uint32_t, host> before = std::exchange(hosts_, {});
  for (const placement_member& m : members.subspan(1)) {
    if (!m.has_role) continue;
    hosts_.insert(before.extract(m.node));
    host& h = hosts_[m.node];
    // The first announcement of a group has no life yet.
    if (h.life != 0 && h.life != m.state.life) h = {.is_asked = h.is_asked};
    h.life = m.state.life;
    h.announced = m.state.version;
    if (!is_new_view) continue;
    h.asked_view = 0;
    h.is_complete = false;
  }
  list_keepers();
}

std::optional<placement_check> host_reports::begin_check(std::uint32_t node) {
  host& h = hosts_.at(node);
  const bool is_due = h.asked_view != view_ || h.asks_again || h.announced > h.version;
  if (h.is_asked || view_ == 0 || !is_due) return std::nullopt;
  h.is_asked = true;
  h.asked_view = view_;
  return placement_check{life_, view_, h.session, h.version, std::exchange(h.duplicates, {})};
}

void host_reports::on_report(std::uint32_t from, const host_report* report) {
  host& h = hosts_.at(from);
  h.is_asked = false;
  h.asks_again = !report || report->asks_again;
  if (!report) return;
  if (std::exchange(h.session, report->session) != report->session) {
    h.keys.clear();
    h.is_complete = false;
  }
  for (const listed_key& each : report->changes) {
    if (each.as == key_listing::gone) h.keys.erase(each.key);
    else h.keys[each.key] = each.as;
  }
  h.version = report->version;
  h.knows_sender = report->knows_sender;
  h.is_complete = h.is_complete || (report->is_complete && h.asked_view == view_);
  list_keepers();
}

void host_reports::add_duplicate(std::uint32_t node, const std::string& key) {
  host& h = hosts_.at(node);
  h.duplicates.push_back(key);
  h.asks_again = true;
}

const host_reports::host* host_reports::find(std::uint32_t node) const {
  const auto found = hosts_.find(node);
  return found == hosts_.end() ? nullptr : &found->second;
}

void host_reports::list_keepers() {
  keepers_.clear();
  for (const auto& [node, h] : hosts_)
    if (!h.keys.empty()) keepers_.push_back(node);
}

}  // namespace coppice::detail
