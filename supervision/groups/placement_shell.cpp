// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/placement_shell_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/group_directory_private.hpp>

#include <algorithm>
#include <tuple>
#include <utility>

namespace coppice::detail {

namespace {

/// A node that does not answer becomes unreachable first, unless its workers are stuck.
constexpr std::int64_t probe_deadline_ms = 20'000;
constexpr tick stop_poll_ms = 5;
/// The requests of a hand-over end with their session. A slow link must not make them fail.
constexpr std::int64_t hand_over_deadline_ms = 600'000;

}  // namespace

class placement_shell::stop_delay final : public attachment {
 public:
  explicit stop_delay(placement_shell& shell) : shell_(shell) {}
  bool defers_stop(const exit_reason& why, tick due) noexcept override {
    return shell_.defers_stop(why, due);
  }

 private:
  placement_shell& shell_;
};

placement_shell::placement_shell(cell& group, owner& router, placement_kind kind, bool has_role)
    : group_(group),
      router_(router),
      registry_(spawned(group.home(), "coppice.groups")),
      rules_(kind, std::string{group.id()}, {.name = context_of(group).node, .has_role = has_role},
             group.now()) {
  alarm_.shell = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).shell->on_alarm(); };
  if (registry_) {
    group_directory::of(group.home()).add(group);
    attachment::of<stop_delay>(group, *this);
    return;
  }
  const auto alone = std::make_shared<group_members>();
  alone->view = {.members = rules_.members(), .has_met_peers = true};
  update(alone);
}

placement_shell::~placement_shell() {
  if (registry_) group_directory::of(group_.home()).remove(group_);
}

void placement_shell::update(std::shared_ptr<const group_members> members) {
  if (!members) return;
  const auto is_lost = [&members](const placement_member& m) {
    return m.node != placement::here && m.is_host() && !members->hosts.contains(m.node);
  };
  if (std::ranges::any_of(rules_.members(), is_lost)) router_.on_possible_duplicates();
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
  has_failed_check_ = false;
  for (auto& [node, to] : hosts_) {
    if (to.checks_from > group_.now()) {
      has_failed_check_ = true;
    } else if (std::optional<placement_check> check = rules_.reports().begin_check(node)) {
      to.check = new_question(node, [](waiting& w) {
        static_cast<question&>(w).shell->on_report(static_cast<question&>(w));
      });
      ask(node, new request_node<placement_check>(std::move(*check)), *to.check);
    }
  }
  set_alarm();
  if (!registry_ || published_ == rules_.announcement()) return;
  published_ = rules_.state();
  registry_->send(new event_node<group_placed>({detail_ref::make<group_ref>(&group_), published_}));
}

/// The mark tells the receiver which node the request is from.
void placement_shell::ask(std::uint32_t node, request* x, waiting& w) {
  request* const ready = group_.prepare_ask(group_on(node), x, w, hand_over_deadline_ms);
  if (!ready) return;
  put_mark(*ready, {.from = {}, .number = 1});
  group_on(node)->admit(ready);
}

std::uint32_t placement_shell::stalled_shards(std::uint32_t node) const {
  return node == placement::here ? 0 : members_->hosts.at(node).stalled_shards;
}

// ---- checks and reports -------------------------------------------------------------------------

std::unique_ptr<placement_shell::question> placement_shell::new_question(std::uint32_t node,
                                                                         void (*resume)(waiting&)) {
  auto made = std::make_unique<question>();
  made->shell = this;
  made->node = node;
  made->losses = losses_;
  made->resume = resume;
  return made;
}

const placement_member* placement_shell::sender() const {
  const node* const x = group_.current_envelope();
  const call_mark* const mark =
      x->type->kind == node_kind::request ? static_cast<const request*>(x)->mark() : nullptr;
  const placement_member* const from = mark ? rules_.find_member(mark->from) : nullptr;
  return from && from->node != placement::here ? from : nullptr;
}

/// A sender that is no member yet checks again when this node announces that it has become one.
host_report placement_shell::on_check(const placement_check& check) {
  const placement_member* const from = sender();
  if (!from || !rules_.members().front().has_role) return {.version = rules_.own_keys().version()};
  const std::uint32_t node = from->node;
  if (from->has_role)
    for (const std::string& key : check.duplicates) router_.on_duplicate(key);
  const std::uint64_t routes = rules_.routes_version();
  rules_.on_check(node, check, group_.now());
  const std::vector<listed_key> none;
  router_.on_placement(routes == rules_.routes_version() ? &none : nullptr);
  publish();
  return rules_.own_keys().report_for(node);
}

void placement_shell::on_report(question& answered) {
  const std::unique_ptr<question> own = std::move(hosts_.at(answered.node).check);
  const host_report* const report =
      answered.answer && !answered.answer->failed()
          ? &static_cast<request_node<placement_check>*>(answered.answer)->reply
          : nullptr;
  if (!report) hosts_.at(answered.node).checks_from = group_.now() + placement::poll_ms;
  const host_reports::host& said = *rules_.reports().find(answered.node);
  const auto before = std::tuple{said.session, said.knows_sender, rules_.routes_version()};
  rules_.on_report(answered.node, report, group_.now());
  if (report) {
    for (const listed_key& each : report->changes)
      if (each.as != key_listing::gone && router_.runs(each.key))
        rules_.reports().add_duplicate(answered.node, each.key);
  }
  if (said.session != std::get<0>(before)) router_.on_possible_duplicates();
  const bool affects_all =
      before != std::tuple{said.session, said.knows_sender, rules_.routes_version()};
  router_.on_placement(affects_all || !report ? nullptr : &report->changes);
  publish();
}

// ---- probes -------------------------------------------------------------------------------------

bool placement_shell::has_survived(std::uint32_t node) {
  if (node == placement::here) return true;
  host& to = hosts_.at(node);
  if (to.survived == losses_) return true;
  if (to.probe) return false;
  to.probe = new_question(node, [](waiting& w) {
    static_cast<question&>(w).shell->on_probe_answer(static_cast<question&>(w));
  });
  group_.await_room(to.group.get(), *to.probe, probe_deadline_ms);
  return false;
}

void placement_shell::on_probe_answer(question& answered) {
  host& from = hosts_.at(answered.node);
  // After any other error, a request is refused too, which does not count as a loss.
  if (answered.answer && answered.answer->status != errc::disconnected &&
      answered.answer->status != errc::timeout)
    from.survived = answered.losses;
  from.probe.reset();
  router_.on_placement(nullptr);
}

// ---- time ---------------------------------------------------------------------------------------

/// A proxy keeps messages until the host has answered its lookup, or while the link is full. They
/// get half of the time that the tree has left, because other groups may have to wait as well.
bool placement_shell::delays_stop() {
  const stop_work work = router_.prepare_stop();
  const tick now = group_.now();
  if (work == stop_work::actors) {
    stop_by_ = 0;
  } else if (stop_by_ == 0) {
    messages_since_ = now;
    stop_by_ = now + (stop_due_ == 0 ? placement::patience_ms
                                     : std::min((stop_due_ - now) / 2, probe_deadline_ms));
  }
  const bool is_sending =
      std::ranges::any_of(hosts_, [](const auto& each) { return !each.second.group->is_idle(); });
  return work == stop_work::actors || (now < stop_by_ && (work != stop_work::none || is_sending));
}

bool placement_shell::defers_stop(const exit_reason& why, tick due) {
  if (may_stop_) return false;
  if (deferred_stop_) return true;
  stop_due_ = due;
  if (!delays_stop()) return false;
  deferred_stop_ = why;
  alarm_.forget();
  set_alarm();
  return true;
}

void placement_shell::set_alarm() {
  if (alarm_.previous || (!deferred_stop_ && !has_failed_check_ && !rules_.needs_time())) return;
  alarm_.complete = false;
  group_.expect(alarm_, group_.now() + (deferred_stop_ ? stop_poll_ms : placement::poll_ms));
}

void placement_shell::on_alarm() {
  const std::uint64_t routes = rules_.routes_version();
  rules_.on_time(group_.now());
  const std::vector<listed_key> none;
  router_.on_placement(routes == rules_.routes_version() ? &none : nullptr);
  publish();
  if (!deferred_stop_ || delays_stop()) return;
  may_stop_ = true;
  group_.stop(*std::exchange(deferred_stop_, std::nullopt), 0);
}

}  // namespace coppice::detail
