// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/backoff.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Asks that wait for a copy of one group.
constexpr std::size_t longest_line = 10'000;
/// How long another node is left alone that has refused.
constexpr backoff rests{std::chrono::milliseconds{1}, std::chrono::milliseconds{100}, 1};

/// What another node has sent here stays here, and so does what has no name to travel under.
bool may_leave(const request& x) { return !x.remote && x.type->event->wire; }

}  // namespace

group::desk::desk(group& of, std::uint32_t copies, std::uint32_t in_hand)
    : group_(of),
      register_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, copies)),
      in_hand_(in_hand),
      copies_(copies),
      chance_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (register_)
    register_->send(new event_node<group_opened>({detail_ref::make<group_ref>(of.cell_), copies}));
}

group::desk::~desk() {
  for (const auto& [place, x] : line_)
    refuse(x.what, errc::stopped, "the group ended while the ask waited for a copy");
}

void group::desk::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

// ---- who is there -------------------------------------------------------------------------------

void group::desk::look() {
  all_.clear();
  for (std::size_t i = 0; i < copies_; ++i) {
    const cell* x = copy_at(i);
    const condition how = !x || x->state() != cell_state::running ? condition::out
                          : leaving_                              ? condition::doubtful
                                                                  : condition::well;
    all_.push_back({nearness::home, how, ledger_->in_hand[i], in_hand_});
  }
  const tick now = group_.cell_->now();
  for (const remote_group& r : elsewhere_)
    all_.push_back({r.at.near ? nearness::zone : nearness::away,
                    r.rests_until > now ? condition::out
                    : r.at.doubtful     ? condition::doubtful
                                        : condition::well,
                    ledger_->in_hand[place_of(r)], r.refusals > 0 ? 1 : in_hand_ * r.at.copies});
}

/// Among those that were last looked at.
std::size_t group::desk::choose_for(bool may_leave) {
  return choose(std::span{all_}.first(may_leave ? all_.size() : copies_), chance_());
}

bool group::desk::any_runs() const {
  return std::any_of(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies_),
                     [](const candidate& c) { return c.how != condition::out; });
}

void group::desk::hear(group_places&& elsewhere) {
  elsewhere_.clear();
  for (group_place& at : elsewhere.all)
    if (at.node < most_places) elsewhere_.push_back({std::move(at)});
  drained_ = elsewhere.drained;
  leaving_ = elsewhere.leaving;
  told_empty_ = false;
  // What the copies have not begun with is sent elsewhere.
  for (std::size_t i = 0; leaving_ && i < copies_; ++i)
    if (cell* x = copy_at(i)) x->tell(control::give_back);
  serve();
}

/// For a node that is drained: nothing of others is left here.
void group::desk::tell_if_empty() {
  if (!leaving_ || told_empty_ || !register_) return;
  ledger_->awaited = true;
  const bool any = std::any_of(line_.begin(), line_.end(),
                               [](const auto& entry) { return entry.second.what->remote; });
  if (any || ledger_->for_others > 0) return;
  told_empty_ = true;
  register_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

// ---- events without an answer -------------------------------------------------------------------

/// If no copy runs it waits in the mailbox of one that is being restarted.
void group::desk::give_out(node* event) {
  bool sent = false;
  for (std::size_t i = 0; event->type->copy && i < copies_; ++i)
    if (cell* x = copy_at(i)) {
      x->send(event->type->copy(event));
      sent = true;
    }
  if (sent) return destroy(event);
  look();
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

void group::desk::give_out(request* x) {
  if (x->held && x->asker()) {  // for whom the copy is going to wait, too
    chain_link* const chain = chain_behind(*x);
    if (!chain) return refuse(x, errc::cycle, "a chain of more than 64 asks");
    chain_link::release(std::exchange(x->chain, chain));
  }
  if (line_.empty() && give_to_one({x})) return;
  if (line_.size() == longest_line)
    return refuse(x, errc::overloaded,
                  std::to_string(longest_line) + " asks wait for a copy: " + why_none());
  line_up({x}, line_.empty() ? 0 : line_.rbegin()->first + 1);
  serve();
}

void group::desk::answered(std::size_t place) {
  for (remote_group& r : elsewhere_)
    if (place_of(r) == place) r.refusals = 0;
  serve();
}

void group::desk::came_back(const open_ask& x, std::size_t from_place) {
  const tick now = group_.cell_->now();
  for (remote_group& r : elsewhere_) {
    if (place_of(r) != from_place) continue;
    r.rests_until = now + pause_after(rests, ++r.refusals, chance_()).count();
  }
  line_up(x, line_.empty() ? 0 : line_.begin()->first - 1);
  serve();
}

/// Whether all copies on another node wait for the answer to `x`; they are known here by their
/// addresses.
bool group::desk::all_wait(const request& x, const group_place& there) const {
  const std::string below = there.group.path() + '/';
  std::uint32_t wait = 0;
  for (const chain_link* l = x.held ? x.chain : nullptr; l; l = l->next)
    wait += l->who->path().starts_with(below);
  return wait >= there.copies;
}

/// False: it has to wait. Otherwise it has been given to somebody, or answered.
bool group::desk::give_to_one(const open_ask& x) {
  if (x.what->remote && leaving_ && context_of(*group_.cell_).rules.refuse_while_draining) {
    refuse(x.what, errc::moved, "the node is being drained");
    return true;
  }
  look();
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
    refuse(x.what, errc::cycle, "a cycle of asks: each copy of the group waits for this answer");
    return true;
  }
  if (!x.what->remote || any_runs()) return false;
  refuse(x.what, errc::restarting, "no copy runs here");
  return true;
}

// ---- the line -----------------------------------------------------------------------------------

void group::desk::line_up(const open_ask& x, std::int64_t place) {
  due_.emplace(x.what->until, place);
  line_.emplace(place, x);
  travellers_ += may_leave(*x.what);
}

void group::desk::serve() {
  ledger_->awaited =
      !line_.empty();  // before the copies are looked at, so that no answer is missed
  for (auto at = line_.begin(); at != line_.end();) {
    look();
    if (!leaving_ && choose_for(travellers_ > 0) == no_candidate) break;
    const auto [place, x] = *at;
    const tick until = x.what->until;
    const bool traveller = may_leave(*x.what);
    if (!give_to_one(x)) {
      ++at;
      continue;
    }
    due_.erase({until, place});
    at = line_.erase(at);
    travellers_ -= traveller;
  }
  set_alarm();
  tell_if_empty();
}

/// For the next deadline, and for the end of the next rest. An ask that has waited in vain is
/// answered a moment before its asker gives up, who so learns why.
void group::desk::set_alarm() {
  if (due_.empty()) return;
  const tick now = group_.cell_->now();
  tick first = due_.begin()->first - 1;
  for (const remote_group& r : elsewhere_)
    if (r.rests_until > now) first = std::min(first, r.rests_until);
  if (alarm_.previous && alarm_.until <= first) return;
  alarm_.forget();
  group_.cell_->expect(alarm_, first);
}

void group::desk::on_alarm() {
  look();
  while (!due_.empty() && due_.begin()->first - 1 <= group_.cell_->now()) {
    const auto at = line_.find(due_.begin()->second);
    travellers_ -= may_leave(*at->second.what);
    refuse(at->second.what, at->second.losses > 0 ? errc::timeout : errc::expired,
           "no copy was free within the deadline: " + why_none());
    line_.erase(at);
    due_.erase(due_.begin());
  }
  serve();
}

std::string group::desk::why_none() const {
  const auto run = std::count_if(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies_),
                                 [](const candidate& c) { return c.how != condition::out; });
  std::string text = "of " + std::to_string(copies_) + " copies here " + std::to_string(run) +
                     (run == 1 ? " runs" : " run");
  if (run > 0 && in_hand_ > 0)
    text += ", with as many asks in hand as `in_hand` allows, " + std::to_string(in_hand_);
  text += "; other nodes that run it: " + std::to_string(elsewhere_.size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  return text;
}

group_state group::desk::state() {
  look();
  group_state s;
  s.copies = static_cast<std::uint32_t>(copies_);
  for (std::size_t i = 0; i < all_.size(); ++i) {
    (i < copies_ ? s.in_hand : s.elsewhere) += all_[i].in_hand;
    s.running += i < copies_ && all_[i].how != condition::out;
  }
  s.waiting = static_cast<std::uint32_t>(line_.size());
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
