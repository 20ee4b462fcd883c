// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/placement_shell_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// A node that does not answer becomes unreachable first, unless its workers are stuck.
constexpr std::int64_t probe_deadline_ms = 20'000;
constexpr tick stop_poll_ms = 5;
/// The longest delay of a stop. The group's supervisor would report it as stuck after 30 s.
constexpr tick longest_stop_delay_ms = 20'000;

tick time_to_finish(const shutdown& how) {
  if (how.what() == shutdown::kind::brutal) return 0;
  if (how.what() != shutdown::kind::within) return longest_stop_delay_ms;
  return std::min<tick>(how.deadline().count(), longest_stop_delay_ms);
}

}  // namespace

void discard(node* event, dead_letter_reason why, const cell& group) noexcept {
  group.home().dead(why, *event, &group);
  destroy(event);
}

class placement_shell::stop_delay final : public attachment {
 public:
  explicit stop_delay(placement_shell& shell) : shell_(shell) {}
  bool defers_stop(const exit_reason& why) noexcept override { return shell_.defers_stop(why); }

 private:
  placement_shell& shell_;
};

placement_shell::placement_shell(cell& group, owner& router, placement_kind kind, bool has_role,
                                 const shutdown& of_actors)
    : group_(group),
      router_(router),
      registry_(spawned(group.home(), "coppice.groups")),
      shutdown_ms_(time_to_finish(of_actors)),
      rules_(kind, std::string{group.id()}, {.name = context_of(group).node, .has_role = has_role},
             group.now()) {
  alarm_.shell = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).shell->on_alarm(); };
  if (registry_) {
    attachment::of<stop_delay>(group, *this);
    return;
  }
  const auto alone = std::make_shared<group_members>();
  alone->view = {.members = rules_.members(), .has_met_peers = true};
  update(alone);
}

void placement_shell::update(std::shared_ptr<const group_members> members) {
  if (!members) return;
  members_ = std::move(members);
  std::erase_if(hosts_, [this](const auto& each) { return !members_->hosts.contains(each.first); });
  for (const auto& [node, there] : members_->hosts)
    hosts_[node].group = cell_ptr{detail_ref::get(there.group)};
  placement_view view = members_->view;
  if (!context_of(group_).rules.keep_unready_hosts)
    for (placement_member& m : view.members) m.is_withdrawn = m.is_withdrawn || !m.is_ready;
  rules_.on_view(std::move(view), group_.now());
  for (auto& [node, to] : hosts_)
    if (!std::exchange(to.is_bypassed, rules_.bypasses(node)) && to.is_bypassed)
      to.group->tell(control::recall, {}, &group_);
  publish();
}

void placement_shell::publish() {
  const auto is_flushing = [](const auto& each) {
    return each.second.open && each.second.open->is_flush;
  };
  // A flush can end a hand-over, which changes the view again.
  while (rules_.knows_hosts() && rules_.state().view != rules_.view()) {
    if (std::exchange(flushed_view_, rules_.view()) != rules_.view())
      for (auto& [node, to] : hosts_)
        if (std::exchange(to.is_used, false)) send_probe(node, to, true);
    if (std::ranges::any_of(hosts_, is_flushing)) break;
    rules_.on_flushed(group_.now());
  }
  flushed_view_ = rules_.knows_hosts() ? rules_.view() : 0;
  set_alarm();
  if (!registry_ || published_ == rules_.state()) return;
  published_ = rules_.state();
  registry_->send(new event_node<group_placed>({detail_ref::make<group_ref>(&group_), published_}));
}

cell* placement_shell::use(std::uint32_t node) {
  host& to = hosts_.at(node);
  to.is_used = true;
  return to.group.get();
}

std::uint32_t placement_shell::stalled_shards(std::uint32_t node) const {
  return node == placement::here ? 0 : members_->hosts.at(node).stalled_shards;
}

// ---- probes -------------------------------------------------------------------------------------

bool placement_shell::has_survived(std::uint32_t node) {
  if (node == placement::here) return true;
  host& to = hosts_.at(node);
  if (to.survived == losses_) return true;
  if (!to.open) send_probe(node, to, false);
  return false;
}

void placement_shell::send_probe(std::uint32_t node, host& to, bool is_flush) {
  to.open = std::make_unique<probe>();
  to.open->shell = this;
  to.open->node = node;
  to.open->losses = losses_;
  to.open->is_flush = is_flush;
  to.open->resume = [](waiting& w) {
    auto& answered = static_cast<probe&>(w);
    answered.shell->on_answer(answered);
  };
  group_.await_room(to.group.get(), *to.open, probe_deadline_ms);
}

void placement_shell::on_answer(probe& answered) {
  host& from = hosts_.at(answered.node);
  // After any other error, a request is refused too, which does not count as a loss.
  if (answered.answer && answered.answer->status != errc::disconnected &&
      answered.answer->status != errc::timeout)
    from.survived = answered.losses;
  from.open.reset();
  publish();
  router_.on_placement();
}

// ---- time ---------------------------------------------------------------------------------------

/// A proxy keeps messages until the host has answered its lookup, or while the link is full.
bool placement_shell::has_messages_to_finish() const {
  return router_.has_messages_to_finish() || std::ranges::any_of(hosts_, [](const auto& each) {
           return !each.second.group->is_idle();
         });
}

bool placement_shell::defers_stop(const exit_reason& why) {
  if (may_stop_) return false;
  if (deferred_stop_) return true;
  if (shutdown_ms_ == 0 || !has_messages_to_finish()) return false;
  // Groups stop one after the other, but they work at the same time.
  const tick now = group_.now();
  std::atomic<tick>& since = context_of(group_).finishing_since;
  if (since == 0 || now - since > 2 * longest_stop_delay_ms) since = now;
  stop_by_ = std::max(std::min(since + shutdown_ms_, context_of(group_).finishing_until.load()),
                      now + placement::poll_ms);
  deferred_stop_ = why;
  alarm_.forget();
  set_alarm();
  return true;
}

void placement_shell::set_alarm() {
  if (alarm_.previous || (!deferred_stop_ && !rules_.needs_time())) return;
  alarm_.complete = false;
  group_.expect(alarm_, group_.now() + (deferred_stop_ ? stop_poll_ms : placement::poll_ms));
}

void placement_shell::on_alarm() {
  rules_.on_time(group_.now());
  publish();
  router_.on_placement();
  if (!deferred_stop_ || (has_messages_to_finish() && group_.now() < stop_by_)) return;
  may_stop_ = true;
  group_.stop(*std::exchange(deferred_stop_, std::nullopt), 0);
}

}  // namespace coppice::detail
