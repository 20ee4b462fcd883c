// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/backoff.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// The limit of one group's requests that wait for a replica.
constexpr std::size_t max_queued_requests = 10'000;
/// How long a node is avoided after it has refused a request.
constexpr backoff refusal_backoff{std::chrono::milliseconds{1}, std::chrono::milliseconds{100}, 1};

/// A request is not forwarded if it came from another node, or if its event has no wire name.
bool may_leave(const request& x) { return !x.remote && x.type->event->wire; }

}  // namespace

group::router::router(group& of, std::uint32_t copies, std::uint32_t in_hand)
    : group_(of),
      registry_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, copies)),
      in_hand_(in_hand),
      copies_(copies),
      random_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (registry_)
    registry_->send(new event_node<group_opened>({detail_ref::make<group_ref>(of.cell_), copies}));
}

group::router::~router() {
  for (const auto& [place, x] : wait_queue_)
    refuse(x.what, errc::stopped, "the group ended while the request was waiting for a replica");
}

void group::router::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

// ---- membership ---------------------------------------------------------------------------------

void group::router::refresh_candidates() {
  all_.clear();
  for (std::size_t i = 0; i < copies_; ++i) {
    const cell* x = copy_at(i);
    const condition how = !x || x->state() != cell_state::running ? condition::out
                          : leaving_                              ? condition::degraded
                                                                  : condition::healthy;
    all_.push_back({locality::home, how, ledger_->in_hand[i], in_hand_});
  }
  const tick now = group_.cell_->now();
  for (const remote_group& r : elsewhere_)
    all_.push_back({r.at.near ? locality::zone : locality::away,
                    r.backoff_until > now ? condition::out
                    : r.at.degraded       ? condition::degraded
                                          : condition::healthy,
                    ledger_->in_hand[place_of(r)], r.refusals > 0 ? 1 : in_hand_ * r.at.copies});
}

/// Chooses among the candidates of the last `refresh_candidates`.
std::size_t group::router::choose_for(bool may_leave) {
  return choose(std::span{all_}.first(may_leave ? all_.size() : copies_), random_());
}

bool group::router::any_runs() const {
  return std::any_of(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies_),
                     [](const candidate& c) { return c.how != condition::out; });
}

void group::router::update_nodes(group_peers&& elsewhere) {
  elsewhere_.clear();
  for (group_peer& at : elsewhere.all)
    if (at.node < max_nodes_per_group) elsewhere_.push_back({std::move(at)});
  drained_ = elsewhere.drained;
  leaving_ = elsewhere.leaving;
  told_empty_ = false;
  // Requests that the replicas have not started are sent elsewhere.
  for (std::size_t i = 0; leaving_ && i < copies_; ++i)
    if (cell* x = copy_at(i)) x->tell(control::give_back);
  serve();
}

/// On a drained node, tells the registry once no requests from other nodes remain.
void group::router::tell_if_empty() {
  if (!leaving_ || told_empty_ || !registry_) return;
  ledger_->awaited = true;
  const bool any = std::any_of(wait_queue_.begin(), wait_queue_.end(),
                               [](const auto& entry) { return entry.second.what->remote; });
  if (any || ledger_->for_others > 0) return;
  told_empty_ = true;
  registry_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

// ---- one-way events -----------------------------------------------------------------------------

/// If no replica is running, the event waits in the mailbox of one that is restarting.
void group::router::route_event(node* event) {
  bool sent = false;
  for (std::size_t i = 0; event->type->copy && i < copies_; ++i)
    if (cell* x = copy_at(i)) {
      x->send(event->type->copy(event));
      sent = true;
    }
  if (sent) return destroy(event);
  refresh_candidates();
  for (candidate& c : all_) c.most = 0;
  std::size_t to = choose_for(event->type->event->wire && copies_ == 0 && !event->type->copy);
  for (std::size_t i = 0; to == no_candidate && i < copies_; ++i)
    if (copy_at(i)) to = i;
  if (to != no_candidate) {
    (to < copies_ ? copy_at(to) : detail_ref::get(elsewhere_[to - copies_].at.group))->send(event);
    return;
  }
  group_.cell_->home().dead(dead_letter_reason::stopped, event->type->event, group_.cell_);
  destroy(event);
}

// ---- asks ---------------------------------------------------------------------------------------

void group::router::route_event(request* x) {
  if (x->held && x->asker()) {  // the callers in the chain will wait for the replica too
    chain_link* const chain = chain_behind(*x);
    if (!chain) return refuse(x, errc::cycle, "a chain of more than 64 asks");
    chain_link::release(std::exchange(x->chain, chain));
  }
  if (wait_queue_.empty() && try_route({x})) return;
  if (wait_queue_.size() == max_queued_requests)
    return refuse(x, errc::overloaded,
                  std::to_string(max_queued_requests) +
                      " requests are already waiting for a replica: " + why_none());
  enqueue_request({x}, wait_queue_.empty() ? 0 : wait_queue_.rbegin()->first + 1);
  serve();
}

void group::router::answered(std::size_t place) {
  for (remote_group& r : elsewhere_)
    if (place_of(r) == place) r.refusals = 0;
  serve();
}

void group::router::came_back(const routed_request& x, std::size_t from_place) {
  const tick now = group_.cell_->now();
  for (remote_group& r : elsewhere_) {
    if (place_of(r) != from_place) continue;
    r.backoff_until = now + pause_after(refusal_backoff, ++r.refusals, random_()).count();
  }
  enqueue_request(x, wait_queue_.empty() ? 0 : wait_queue_.begin()->first - 1);
  serve();
}

/// Whether all replicas on another node wait for the reply to `x`. They are identified by their
/// paths.
bool group::router::all_wait(const request& x, const group_peer& there) const {
  const std::string below = there.group.path() + '/';
  std::uint32_t wait = 0;
  for (const chain_link* l = x.held ? x.chain : nullptr; l; l = l->next)
    wait += l->who->path().starts_with(below);
  return wait >= there.copies;
}

/// Returns false if the request has to wait. Otherwise it has been forwarded or answered.
bool group::router::try_route(const routed_request& x) {
  if (x.what->remote && leaving_ && context_of(*group_.cell_).rules.refuse_while_draining) {
    refuse(x.what, errc::moved, "the node is being drained");
    return true;
  }
  refresh_candidates();
  std::size_t wait = 0, exist = 0;
  for (std::size_t i = 0; i < copies_; ++i) {
    const cell* copy = copy_at(i);
    exist += copy != nullptr;
    if (!copy || !x.what->chain || !waits_for(*copy, *x.what)) continue;
    all_[i].how = condition::out;
    ++wait;
  }
  bool cycle = exist > 0 && wait == exist;
  for (std::size_t i = 0; i < elsewhere_.size() && !x.what->remote; ++i) {
    if (x.what->chain && all_wait(*x.what, elsewhere_[i].at))
      all_[copies_ + i].how = condition::out;
    else cycle = false;
  }
  if (const std::size_t to = choose_for(may_leave(*x.what)); to != no_candidate) {
    const bool here = to < copies_;
    begin_forwarding(x, ledger_, here ? to : place_of(elsewhere_[to - copies_]));
    (here ? copy_at(to) : detail_ref::get(elsewhere_[to - copies_].at.group))->ask(x.what);
    return true;
  }
  if (cycle) {
    refuse(x.what, errc::cycle,
           "a cycle of asks: every replica of the group is waiting for this reply");
    return true;
  }
  if (!x.what->remote || any_runs()) return false;
  refuse(x.what, errc::restarting, "no replica is running on this node");
  return true;
}

// ---- the wait queue -----------------------------------------------------------------------------

void group::router::enqueue_request(const routed_request& x, std::int64_t place) {
  due_.emplace(x.what->until, place);
  wait_queue_.emplace(place, x);
  forwardable_ += may_leave(*x.what);
}

void group::router::serve() {
  ledger_->awaited = !wait_queue_.empty();  // set first, so that no reply is missed
  for (auto at = wait_queue_.begin(); at != wait_queue_.end();) {
    refresh_candidates();
    if (!leaving_ && choose_for(forwardable_ > 0) == no_candidate) break;
    const auto [place, x] = *at;
    const tick until = x.what->until;
    const bool forwardable = may_leave(*x.what);
    if (!try_route(x)) {
      ++at;
      continue;
    }
    due_.erase({until, place});
    at = wait_queue_.erase(at);
    forwardable_ -= forwardable;
  }
  set_alarm();
  tell_if_empty();
}

/// Sets the alarm for the next deadline or the end of the next backoff. A request that is still
/// waiting fails just before the caller's deadline, so that the caller learns the reason.
void group::router::set_alarm() {
  if (due_.empty()) return;
  const tick now = group_.cell_->now();
  tick first = due_.begin()->first - 1;
  for (const remote_group& r : elsewhere_)
    if (r.backoff_until > now) first = std::min(first, r.backoff_until);
  if (alarm_.previous && alarm_.until <= first) return;
  alarm_.forget();
  group_.cell_->expect(alarm_, first);
}

void group::router::on_alarm() {
  refresh_candidates();
  while (!due_.empty() && due_.begin()->first - 1 <= group_.cell_->now()) {
    const auto at = wait_queue_.find(due_.begin()->second);
    forwardable_ -= may_leave(*at->second.what);
    refuse(at->second.what, at->second.losses > 0 ? errc::timeout : errc::expired,
           "no replica was free within the deadline: " + why_none());
    wait_queue_.erase(at);
    due_.erase(due_.begin());
  }
  serve();
}

std::string group::router::why_none() const {
  const auto run = std::count_if(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies_),
                                 [](const candidate& c) { return c.how != condition::out; });
  std::string text = "of " + std::to_string(copies_) + " local replicas, " + std::to_string(run) +
                     (run == 1 ? " is running" : " are running");
  if (run > 0 && in_hand_ > 0) text += ", with an `in_hand` limit of " + std::to_string(in_hand_);
  text += "; other nodes that run it: " + std::to_string(elsewhere_.size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  return text;
}

group_state group::router::state() {
  refresh_candidates();
  group_state s;
  s.copies = static_cast<std::uint32_t>(copies_);
  for (std::size_t i = 0; i < all_.size(); ++i) {
    (i < copies_ ? s.in_hand : s.elsewhere) += all_[i].in_hand;
    s.running += i < copies_ && all_[i].how != condition::out;
  }
  s.waiting = static_cast<std::uint32_t>(wait_queue_.size());
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
