// SPDX-License-Identifier: BSD-3-Clause
// The rules of `placement` for singletons: who claims one, when it is released, and who gets its
// messages.
#include <coppice/supervision/groups/placement_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

bool holds(const placement_member& m) {
  return m.state.claim == singleton_claim::running || m.state.claim == singleton_claim::releasing;
}

}  // namespace

void placement::on_lease(std::uint64_t term, tick now) {
  term_ = term;
  on_time(now);
}

void placement::on_release_required(tick now) {
  is_yielding_ = holds(self());
  on_time(now);
}

void placement::on_released(tick now) {
  term_ = 0;
  is_yielding_ = false;
  self().state.claim = singleton_claim::none;
  self().state.has_started = false;
  on_time(now);
}

void placement::on_started(tick now) {
  self().state.has_started = true;
  turn_at_claim_ = self().state.turn = 0;
  has_retried_start_ = false;
  on_time(now);
}

bool placement::give_way(tick now) {
  std::optional<std::uint32_t> last;
  for (const placement_member& m : view_.members)
    if (m.node != here && m.is_host() && !is_degraded(m))
      last = std::max(last.value_or(state().turn), m.state.turn);
  if (!last) return false;
  self().state.turn = *last + 1;
  self().state.has_started = false;
  on_time(now);
  return true;
}

bool placement::is_outdone() const {
  const placement_member* const holder = find_holder();
  return holder && holder->node != here;
}

const placement_member* placement::find_holder() const {
  const placement_member* best = nullptr;
  for (const placement_member& m : view_.members) {
    if (!holds(m)) continue;
    if (!best ||
        (m.state.generation != best->state.generation ? m.state.generation > best->state.generation
                                                      : hashes_higher(id_, m, *best)))
      best = &m;
  }
  return best;
}

std::optional<std::uint32_t> placement::claimant() const {
  const auto found = std::ranges::find_if(view_.members, [](const placement_member& m) {
    return m.state.claim == singleton_claim::waiting && m.is_host() && !m.is_suspect;
  });
  if (found == view_.members.end() || find_holder()) return std::nullopt;
  return found->node;
}

void placement::release_if_due() {
  using enum singleton_claim;
  placement_state& own = self().state;
  own.reach = view_.reach;
  if (own.claim == none) return;
  const bool has_lease = kind_ == placement_kind::durable_singleton || term_ != 0;
  if (!has_lease) is_yielding_ = false;
  if (term_ != 0) own.generation = term_;
  own.claim = has_lease ? running : waiting;
  const bool is_unfit = !self().is_host() || own.turn > turn_at_claim_;
  const placement_member* const holder = find_holder();
  const bool has_rival =
      holder && holder->node != here && (has_lease || !(holder->is_suspect || is_challenger()));
  // A node that waits for the lease goes on, because another one would begin that wait again.
  if (view_.is_held_back || is_yielding_ || has_rival || (is_unfit && has_successor_) ||
      (has_lease && has_better_host()))
    own.claim = has_lease ? releasing : none;
}

/// A host that reaches fewer nodes would soon lose the singleton to a challenger.
bool placement::has_better_host() const {
  if (!ranking_.is_outranked(self())) return false;
  return std::ranges::any_of(view_.members, [this](const placement_member& m) {
    return probation_.has_passed(m.node) && !is_degraded(m) && !ranking_.is_outranked(m) &&
           m.state.reach >= view_.reach;
  });
}

/// The node that reaches the most nodes asks for a lease from which some member is cut off.
bool placement::is_challenger() const {
  if (kind_ != placement_kind::plain_singleton || unserved_for_ < settling_ms) return false;
  return std::ranges::none_of(view_.members, [this](const placement_member& m) {
    if (m.node == here || m.is_suspect || (!m.is_host() && !holds(m))) return false;
    if (m.state.reach != view_.reach) return m.state.reach > view_.reach;
    if (m.state.claim != singleton_claim::none) return true;
    const std::strong_ordering order = ranking_.compare(m, self());
    return std::is_eq(order) ? hashes_higher(id_, m, self()) : std::is_lt(order);
  });
}

bool placement::is_holder_bypassed() const {
  const placement_member* const holder = find_holder();
  return holder && bypasses(holder->node);
}

/// A substitute runs a durable singleton without claiming it, so a pause does not move it for good.
bool placement::is_substitute(tick now) {
  return state().claim == singleton_claim::none && self().is_host() && is_holder_bypassed() &&
         owner_of({}, now) == here;
}

/// A sender that has paused can learn of the new holder before it has read the old one's list, and
/// would then overtake its own earlier messages.
bool placement::may_have_messages(std::uint32_t former_holder) const {
  const auto m = std::ranges::find(view_.members, former_holder, &placement_member::node);
  const host_reports::host* const said = reports_.find(former_holder);
  if (!said || is_skipped(*m)) return false;
  // A plain singleton's new holder has the lease, so the old one's claim is outdated.
  const bool is_outdated = kind_ == placement_kind::plain_singleton && holds(*m) &&
                           !m->is_suspect && m->bypass == bypass_level::none;
  return is_outdated || said->announced > said->version;
}

void placement::follow_holder() {
  const placement_member* const holder = find_holder();
  const bool had_holder = !std::exchange(self().state.lacks_holder, knows_hosts_ && !holder);
  if (last_holder_ && (!holder || holder->node != last_holder_->node))
    former_holders_.insert(last_holder_->node);
  std::erase_if(former_holders_, [this, holder](std::uint32_t node) {
    return (holder && holder->node == node) || !may_have_messages(node);
  });
  if (holder) {
    last_holder_ = *holder;
    vacant_for_ = 0;
    if (holder->state.has_started && state().claim == singleton_claim::none && has_given_way() &&
        !std::exchange(has_retried_start_, true))
      self().state.turn = 0;
  }
  const auto is_last_holder = [this](const placement_member& m) {
    return m.node == last_holder_->node && m.epoch == last_holder_->epoch;
  };
  has_lost_holder_ = !holder && last_holder_ &&
                     last_holder_->state.claim == singleton_claim::running &&
                     std::ranges::none_of(view_.members, is_last_holder);
  is_any_unserved_ = std::ranges::any_of(
      view_.members, [](const placement_member& m) { return m.state.lacks_holder; });
  // A new vacancy counts from its own beginning.
  if (!is_any_unserved_ || (!holder && had_holder)) unserved_for_ = 0;
}

/// After a partition, the instance of a minority gives way to the one that it could not reach.
std::uint64_t placement::next_generation() const {
  constexpr std::uint64_t first_generation = 1'000;
  if (!last_holder_) return first_generation;
  // The other nodes of the lost side may not be unreachable yet.
  const auto suspects = std::ranges::count_if(view_.members, &placement_member::is_suspect);
  const bool is_minority = 2 * (view_.reach - suspects) < last_holder_->state.reach;
  return is_minority ? last_holder_->state.generation - 1 : last_holder_->state.generation + 1;
}

void placement::claim_if_due(tick now) {
  using enum singleton_claim;
  follow_holder();
  placement_state& own = self().state;
  if (own.claim != none || !knows_hosts_ || !self().is_host()) return;
  // A worse rank is never chosen, but it may challenge a holder from which some member is cut off.
  if (ranking_.is_outranked(self()) && (self().has_given_up() || ranking_.is_on_probation(self())))
    return;
  const bool is_chosen = owner_of({}, now) == here;
  const bool is_expected_elsewhere =
      std::ranges::any_of(view_.members, [this](const placement_member& m) {
        // Nodes that start together reach their store at slightly different times.
        const bool is_starting = m.is_withdrawn && age_ < settling_ms;
        return is_starting || (m.state.claim == waiting && !m.is_suspect);
      });
  const bool is_vacant =
      own.lacks_holder && !is_expected_elsewhere && (has_lost_holder_ || is_settled_);
  // Watching a hung holder's lease takes a whole period, and costs a live holder nothing.
  const bool stands_by = kind_ == placement_kind::plain_singleton && !own.lacks_holder &&
                         !is_expected_elsewhere && find_holder()->is_suspect;
  // Nodes that keep restarting may each wait for the lease, and never for long enough.
  const bool is_overdue = kind_ == placement_kind::plain_singleton && own.lacks_holder &&
                          vacant_for_ >= longest_vacancy_ms;
  if (!(is_chosen && (is_vacant || stands_by)) && !is_challenger() && !is_overdue) return;
  turn_at_claim_ = own.turn;
  own_keys_.touch();
  own.claim = kind_ == placement_kind::durable_singleton || term_ != 0 ? running : waiting;
  own.generation = term_ != 0 ? term_ : next_generation();
  follow_holder();
}

placement::destination placement::route_to_singleton(tick now) {
  using enum destination::kind;
  const placement_member* const holder = find_holder();
  const bool is_durable = kind_ == placement_kind::durable_singleton;
  const bool is_holder_away = is_holder_bypassed();
  if (holder && !is_holder_away) {
    if (holder->state.claim == singleton_claim::releasing || !former_holders_.empty())
      return {moving, holder->node};
    if (holder->node == here) return {send};
    if (!is_skipped(*holder) && !reports_.find(holder->node)->knows_sender) return {meeting};
    if (!holder->is_drained && !is_avoided(holder->node, now)) return {send, holder->node};
  }
  if (is_last_resort() && !view_.is_held_back && (is_durable || !holder)) return {send};
  // The store lets any node serve a durable singleton, so its callers need not wait for a claim.
  if (is_holder_away ||
      (is_durable && !holder && (has_lost_holder_ || vacant_for_ >= patience_ms + settling_ms)))
    if (const auto owner = owner_of({}, now); owner && !is_avoided(*owner, now))
      if (*owner != here || self().is_host()) return {send, *owner};
  return without_owner();
}

}  // namespace coppice::detail
