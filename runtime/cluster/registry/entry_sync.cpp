// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_sync_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

entry_sync::entry_sync(entry_table& table, setup of) : table_(table), setup_(std::move(of)) {
  table_.add_source(setup_.node);
  for (const std::string& name : setup_.peers)
    peers_.push_back({{own(), setup_.update_bytes}, table_.add_source(name)});
}

// ---- this node ----------------------------------------------------------------------------------

std::uint64_t entry_sync::add(keyed_value added, std::uint64_t replaced) {
  const std::uint64_t id = ++last_id_;
  added.value->id = added.value->first_id = id;
  if (replaced != 0) {
    const listed_value& old = *own().at(replaced).value;
    added.value->first_id = old.first_id;
    for (peer& p : peers_) p.sender.on_ended(old, true);
  }
  table_.put(0, id, std::move(added));
  if (replaced != 0) table_.remove(0, replaced);
  return id;
}

void entry_sync::remove(std::uint64_t id) {
  const listed_value& old = *own().at(id).value;
  for (peer& p : peers_) p.sender.on_ended(old, false);
  table_.remove(0, id);
}

void entry_sync::on_receiver(bool is_running, tick now) noexcept {
  receivers_ = is_running ? receivers_ + 1 : receivers_ - 1;
  outdated_at_ = receivers_ > 0 ? std::nullopt : std::optional{now + outdated_after_ms};
}

// ---- peers --------------------------------------------------------------------------------------

void entry_sync::on_status(std::size_t of, opinion now, std::uint64_t process) {
  peer& p = peers_[of];
  const bool was_reachable = p.is_reachable();
  const bool is_same_process = std::exchange(p.process, process) == process;
  p.status = now;
  p.is_met |= now == opinion::unreachable || now == opinion::left;
  if (is_same_process && was_reachable == p.is_reachable()) return;
  drop_entries(p);
  if (!is_same_process) p.list = p.number = 0;
  p.sender.restart();
  p.last_problem = {};
}

void entry_sync::drop_entries(peer& of) const {
  of.is_list_open = false;
  ++of.stamp;
  of.has_older_values = !table_.of(of.source).empty();
  begin_sweep(of);
}

void entry_sync::begin_sweep(peer& of) {
  if (std::exchange(of.has_older_values, false)) of.sweeps_from = 0;
}

update_reply entry_sync::receive(const update_head& head, std::vector<keyed_value>& added,
                                 bool has_room) {
  const auto found = std::ranges::find(setup_.peers, head.node);
  if (found == setup_.peers.end()) return {update_outcome::later};
  peer& p = peers_[static_cast<std::size_t>(found - setup_.peers.begin())];
  // The values of an earlier process must go first, because the next one uses the same ids.
  if (!p.is_reachable() || p.process != head.process || p.sweeps_from || head.number <= p.number)
    return {update_outcome::later};
  p.number = head.number;
  if (head.list != p.list && head.begins_list) {
    p.list = head.list;
    p.is_list_open = true;
    ++p.stamp;
    p.has_older_values = !table_.of(p.source).empty();
    p.sender.hurry();
  }
  if (head.list != p.list || !p.is_list_open) return {update_outcome::send_all};
  for (const std::uint64_t first_id : head.removed) table_.remove(p.source, first_id);
  if (!has_room && !added.empty()) {
    begin_sweep(p);  // they may be what takes the room
    return {update_outcome::full};
  }
  update_reply reply = apply(p, added);
  if (head.completes_list) {
    p.is_met = true;
    begin_sweep(p);
  }
  return reply;
}

update_reply entry_sync::apply(peer& from, std::vector<keyed_value>& added) {
  update_reply reply;
  for (keyed_value& each : added) {
    const std::uint64_t first_id = each.value->first_id;
    if (!each.lacks_refs) {
      table_.put(from.source, first_id, std::move(each), from.stamp);
      continue;
    }
    table_.remove(from.source, first_id);
    reply.unresolved.push_back(each.value->id);
  }
  return reply;
}

void entry_sync::on_reply(std::size_t from, std::uint64_t number, const update_reply& reply,
                          tick now) {
  peer& p = peers_[from];
  if (!p.sender.awaits(number)) return;
  p.sender.on_reply(reply, now);
  if (reply.outcome == update_outcome::full) p.last_problem = {problem::kind::full};
  else if (p.last_problem.what != problem::kind::full || !p.sender.has_additions())
    p.last_problem = {};
}

void entry_sync::on_failure(std::size_t from, std::uint64_t number, update_failure why,
                            std::string cause, tick now) {
  using enum update_failure;
  peer& p = peers_[from];
  if (!p.sender.awaits(number)) return;
  p.sender.on_failure(why, now);
  p.is_met |= why == absent || why == incompatible;
  if (why == denied) p.last_problem = {problem::kind::denied, std::move(cause)};
  else if (why == incompatible) p.last_problem = {problem::kind::incompatible, std::move(cause)};
  else if (why == absent) p.last_problem = {};
}

// ---- time ---------------------------------------------------------------------------------------

std::optional<tick> entry_sync::due_at() const noexcept {
  std::optional<tick> first = peers_.empty() ? std::nullopt : outdated_at_;
  for (const peer& p : peers_) {
    if (p.sweeps_from) return 0;
    const std::optional<tick> at = p.gets_updates() ? p.sender.due_at() : std::nullopt;
    if (at && (!first || *at < *first)) first = at;
  }
  return first;
}

std::vector<entry_sync::outgoing> entry_sync::advance(tick now) {
  if (outdated_at_ && *outdated_at_ <= now) {
    outdated_at_.reset();
    for (peer& p : peers_) drop_entries(p);
  }
  for (peer& p : peers_) {
    if (!p.sweeps_from) continue;
    if (!table_.sweep(p.source, p.stamp, *p.sweeps_from, sweep_step)) p.sweeps_from.reset();
    break;
  }
  std::vector<outgoing> all;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    peer& p = peers_[i];
    if (!p.gets_updates() || p.sender.due_at().value_or(now + 1) > now) continue;
    update_head& head = all.emplace_back(outgoing{i, p.sender.next(now)}).update.head;
    head.node = setup_.node;
    head.process = setup_.process;
  }
  return all;
}

bool entry_sync::has_met_peers() const noexcept {
  return std::ranges::all_of(peers_, &peer::is_met);
}

entry_sync::problem entry_sync::problem_with(std::size_t which) const {
  const peer& p = peers_[which];
  if (own().empty()) return {};
  if (p.last_problem.what != problem::kind::none) return p.last_problem;
  if (p.sender.unresolved() > 0) return {problem::kind::unresolved};
  return {p.sender.unreadable() > 0 ? problem::kind::unreadable : problem::kind::none};
}

}  // namespace coppice::detail
