// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/placement_private.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice::detail {

namespace {

/// A suspect member will soon answer or become unreachable, so patience lasts longer meanwhile.
constexpr tick patience_factor_for_suspects = 4;
/// Members that are known to be divided only wait for the messages and announcements in flight.
constexpr tick divided_patience_ms = 200;
/// The same wait, if the members keep changing.
constexpr tick longest_divided_wait_ms = 1'000;
/// How long the members may disagree, over any number of views, before they are divided.
constexpr tick longest_disagreement_ms = 2 * placement::patience_ms;
/// An agreement that is shorter than this may not be enough for a hand-over.
constexpr tick lasting_agreement_ms = 200;
/// How long a successor may need for the messages that have waited for it.
constexpr tick backlog_ms = 30'000;

/// One host between two drains, or during one.
std::uint64_t identity_of(const placement_member& m) {
  return route_hash(m.name + '#' + std::to_string(m.epoch));
}

/// Covers only what a member announces itself, so nodes that reach the same members agree.
std::uint64_t digest_of(const std::vector<placement_member>& members) {
  std::set<std::uint32_t> ranks;
  for (const placement_member& m : members)
    if (m.has_role) ranks.insert(m.declared_rank);
  std::uint64_t sum = 1;
  for (const placement_member& m : members) {
    std::string text = std::to_string(identity_of(m));
    // Among equal ranks, nothing moves when a host is established.
    if (ranks.size() > 1 && m.state.is_established) text += '+';
    for (const bool flag :
         {m.has_role, m.is_withdrawn, m.is_drained, m.state.claim == singleton_claim::releasing})
      text.insert(text.begin(), flag ? '1' : '0');
    sum += route_hash(text);
  }
  return sum;
}

std::uint32_t short_hash(std::string_view key) {
  const std::uint64_t hash = route_hash(key);
  return static_cast<std::uint32_t>(hash ^ (hash >> 32U));
}

bool lists(const placement_state& state, std::string_view key) {
  return std::ranges::binary_search(state.kept, short_hash(key));
}

}  // namespace

placement::placement(placement_kind kind, std::string id, placement_member self, tick now)
    : kind_(kind), id_(std::move(id)), view_{.members = {std::move(self)}}, seen_at_(now) {
  decide(now);
}

// ---- events -------------------------------------------------------------------------------------

void placement::on_view(placement_view view, tick now) {
  pass_time(now);
  view.members.front().state = std::move(self().state);
  std::swap(view_, view);
  if (kind_ == placement_kind::durable_keys) compare_with(view);
  decide(now);
}

void placement::compare_with(const placement_view& before) {
  has_lost_host_ = false;
  closed_elsewhere_.clear();
  // Both lists are sorted by node.
  auto current = view_.members.begin();
  for (const placement_member& old : std::span{before.members}.subspan(1)) {
    while (current != view_.members.end() && current->node < old.node) ++current;
    const bool is_gone = current == view_.members.end() || current->node != old.node;
    if (old.is_host() && !is_degraded(old) &&
        (is_gone || current->is_suspect || is_bypassed(*current)))
      has_lost_host_ = true;
    if (is_gone) continue;
    const std::vector<std::uint8_t>& closed = current->state.closed;
    for (std::uint32_t i = 0; i < closed.size(); ++i)
      if (closed[i] != (i < old.state.closed.size() ? old.state.closed[i] : 0))
        closed_elsewhere_.push_back(i);
  }
}

void placement::on_partition_closed(std::uint32_t partition) {
  std::vector<std::uint8_t>& closed = self().state.closed;
  if (closed.size() <= partition) closed.resize(partition + 1);
  ++closed[partition];
}

void placement::on_time(tick now) {
  pass_time(now);
  decide(now);
}

void placement::on_flushed(tick now) {
  if (!knows_hosts_) return;
  self().state.view = digest_;
  on_time(now);
}

void placement::on_kept_keys(std::span<const std::string_view> keys, tick now) {
  placement_state& own = self().state;
  own.kept.clear();
  own.keeps_many = keys.size() > max_kept_keys;
  if (!own.keeps_many)
    for (const std::string_view key : keys) own.kept.push_back(short_hash(key));
  std::ranges::sort(own.kept);
  on_time(now);
}

void placement::pass_time(tick now) {
  const tick passed = std::min(now - std::exchange(seen_at_, now), 2 * poll_ms);
  age_ += passed;
  if (!knows_hosts_) return;
  const bool has_suspect = std::ranges::any_of(view_.members, &placement_member::is_suspect);
  const tick counted = has_suspect ? passed / patience_factor_for_suspects : passed;
  stalled_for_ += counted;
  if (is_agreed()) {
    disagreed_for_ -= passed * longest_disagreement_ms / lasting_agreement_ms;
  } else {
    // While a member is suspect, this reaches its limit together with `stalled_for_`.
    disagreed_for_ += has_suspect ? counted * longest_disagreement_ms / patience_ms : passed;
  }
  disagreed_for_ = std::clamp<tick>(disagreed_for_, 0, longest_disagreement_ms);
  unsealed_for_ = state().is_sealed ? 0 : unsealed_for_ + passed;
  vacant_for_ += state().lacks_holder ? passed : 0;
  unserved_for_ += is_any_unserved_ ? passed : 0;
}

bool placement::needs_time() const noexcept {
  const bool is_waiting = sealed_ < view_.members.size() && !acts_alone_;
  const bool is_unserved = (is_any_unserved_ && unserved_for_ < 2 * patience_ms) ||
                           (kind_ == placement_kind::plain_singleton && state().lacks_holder &&
                            vacant_for_ < longest_vacancy_ms);
  const bool is_settling = self().is_host() && !state().is_established && age_ < settling_ms;
  return !knows_hosts_ || is_waiting || is_unserved || (is_agreed() && state().is_divided) ||
         is_settling || probation_.needs_time();
}

// ---- decisions ----------------------------------------------------------------------------------

void placement::decide(tick now) {
  // One more poll lets a peer answer that has paused for exactly that long.
  const bool is_choice_safe =
      kind_ == placement_kind::replicas || kind_ == placement_kind::durable_keys;
  knows_hosts_ = knows_hosts_ || view_.has_met_peers ||
                 (is_choice_safe ? age_ >= short_meeting_ms : age_ > meeting_ms + poll_ms);
  rank_hosts();
  if (self().has_role) follow_probation(now);
  list_candidates();
  if (is_singleton()) release_if_due();
  follow_agreement();
  if (is_singleton()) claim_if_due(now);
  if (kind_ == placement_kind::plain_keys) follow_hand_over();
}

/// Actors without a store would lose their state, and a plain singleton has its lease.
bool placement::is_bypassed(const placement_member& m) const noexcept {
  const bypass_level level =
      uses_relapsing_hosts_ && m.is_responding ? bypass_level::none : m.bypass;
  if (kind_ == placement_kind::replicas) return m.node != here && level != bypass_level::none;
  // A host that has lost the store keeps its requests until it has the store again.
  return (level == bypass_level::durable || (m.is_withdrawn && m.node != here)) &&
         (kind_ == placement_kind::durable_keys || kind_ == placement_kind::durable_singleton);
}

bool placement::is_degraded(const placement_member& m) const noexcept {
  if (kind_ == placement_kind::plain_keys) return false;
  return m.is_suspect || is_bypassed(m) ||
         (!m.is_ready && kind_ != placement_kind::plain_singleton);
}

bool placement::has_healthy_host() const {
  return std::ranges::any_of(
      view_.members, [this](const placement_member& m) { return m.is_host() && !is_degraded(m); });
}

void placement::rank_hosts() {
  uses_relapsing_hosts_ = false;  // for the next line
  uses_relapsing_hosts_ = !has_healthy_host();
  ranking_ = {view_, [this](const placement_member& m) { return is_degraded(m); }};
}

bool placement::may_establish() const {
  if (!knows_hosts_ || !self().is_host()) return false;
  if (ranking_.is_on_probation(self()))
    return std::ranges::all_of(view_.members, [this](const placement_member& m) {
      return !ranking_.is_incumbent(m) ||
             std::ranges::count(m.state.approved, identity_of(self())) > 0;
    });
  if (std::ranges::any_of(view_.members,
                          [this](const auto& m) { return ranking_.is_incumbent(m); }))
    return true;
  // Of the nodes that start together, the best one goes first, and so needs no probation.
  return std::ranges::none_of(view_.members, [this](const placement_member& m) {
    const bool is_starting = m.is_withdrawn && age_ < settling_ms;
    return m.declared_rank < self().declared_rank && !m.has_given_up() &&
           (m.is_host() || is_starting);
  });
}

void placement::follow_probation(tick now) {
  placement_state& own = self().state;
  if (!own.is_established && may_establish()) {
    own.is_established = true;
    rank_hosts();
  }
  probation_.observe(view_.members, now);
  own.approved.clear();
  for (const placement_member& m : view_.members)
    if (ranking_.is_on_probation(m) && probation_.has_passed(m.node))
      own.approved.push_back(identity_of(m));
}

void placement::list_candidates() {
  has_successor_ = std::ranges::any_of(
      view_.members, [](const placement_member& m) { return m.node != here && m.is_host(); });
  // With no other node, messages wait here instead of becoming dead letters.
  const bool is_own_candidate =
      self().has_role && !view_.is_held_back &&
      (!has_successor_ || (self().is_host() && !ranking_.is_outranked(self())));
  candidates_.clear();
  candidate_nodes_.clear();
  is_degraded_.clear();
  for (const placement_member& m : view_.members) {
    if (m.node == here ? !is_own_candidate : !m.is_host()) continue;
    const bool is_outranked = ranking_.is_outranked(m);
    if (is_outranked && m.state.claim == singleton_claim::none) continue;
    is_degraded_.push_back(is_degraded(m) || is_outranked);
    candidates_.push_back({route_hash(m.name), is_degraded_.back()});
    candidate_nodes_.push_back(m.node);
  }
}

void placement::follow_agreement() {
  placement_state& own = self().state;
  if (const std::uint64_t digest = digest_of(view_.members); digest != digest_) {
    digest_ = digest;
    own.is_sealed = false;
    agreeing_ = sealed_ = 0;
    stalled_for_ = 0;
    acts_alone_ = false;
    moved_at_ = seen_at_;
  }
  const auto count = [this](bool needs_seal) {
    return static_cast<std::size_t>(
        std::ranges::count_if(view_.members, [&](const placement_member& m) {
          return m.state.view == digest_ && (m.state.is_sealed || !needs_seal);
        }));
  };
  const std::size_t progress = agreeing_ + sealed_;
  agreeing_ = count(false);
  // Changes of the members begin a new view, but must not extend the wait for ever.
  if (is_agreed() && disagreed_for_ == 0) own.is_divided = false;
  else if (!is_agreed() &&
           (stalled_for_ >= patience_ms || disagreed_for_ == longest_disagreement_ms))
    own.is_divided = true;
  const bool is_divided = std::ranges::any_of(
      view_.members, [](const placement_member& m) { return m.state.is_divided; });
  acts_alone_ = stalled_for_ >= (is_divided ? divided_patience_ms : patience_ms) ||
                (is_divided && (acts_alone_ || unsealed_for_ >= longest_divided_wait_ms));
  if (knows_hosts_ && (is_agreed() || acts_alone_)) {
    own.view = digest_;
    // Any key may be kept, until `on_kept_keys` tells which.
    if (!std::exchange(own.is_sealed, true)) own.keeps_many = kind_ == placement_kind::plain_keys;
  }
  sealed_ = count(true);
  if (agreeing_ + sealed_ > progress && !acts_alone_) stalled_for_ = 0;
}

/// Keys move only to a host that has joined, or away from one that is drained. All of them move if
/// the best rank changes.
void placement::follow_hand_over() {
  const bool is_done =
      knows_hosts_ && std::ranges::all_of(view_.members, [this](const placement_member& m) {
        return !m.has_role || (is_sealed(m) && !m.state.keeps_any());
      });
  if (!unsettled_.empty() || moves_all_keys_) moved_at_ = seen_at_;
  if (is_done) recent_owners_.clear();
  std::set<std::uint64_t> settled;
  unsettled_.clear();
  moves_all_keys_ = false;
  for (const placement_member& m : view_.members) {
    if (!m.has_role) continue;
    const std::uint64_t identity = identity_of(m);
    const bool is_best = ranking_.is_level_with_best(m);
    if (is_done || settled_.contains(identity)) settled.insert(identity);
    else if (is_best) unsettled_.push_back({route_hash(m.name)});
    if (is_best && m.is_host()) recent_owners_.insert(m.node);
    moves_all_keys_ = moves_all_keys_ || (!is_best && recent_owners_.contains(m.node));
  }
  settled_ = std::move(settled);
}

// ---- answers ------------------------------------------------------------------------------------

bool placement::is_avoided(std::uint32_t node, tick now) const {
  const auto found = avoided_.find(node);
  return found != avoided_.end() && found->second > now;
}

bool placement::bypasses(std::uint32_t node) const {
  const auto found = std::ranges::find(view_.members, node, &placement_member::node);
  return found != view_.members.end() && is_bypassed(*found) && has_healthy_host();
}

std::optional<std::uint32_t> placement::owner_of(std::string_view key, tick now) {
  if (!avoided_.empty() && kind_ != placement_kind::plain_keys) {
    std::erase_if(avoided_, [now](const auto& each) { return each.second <= now; });
    for (std::size_t i = 0; i < candidates_.size(); ++i)
      candidates_[i].degraded = is_degraded_[i] || avoided_.contains(candidate_nodes_[i]);
  }
  const std::size_t found = node_for(is_singleton() ? id_ : key, candidates_);
  if (found == no_node) return std::nullopt;
  return candidate_nodes_[found];
}

bool placement::is_moving(std::string_view key, std::uint32_t owner) const {
  if (!moves_all_keys_) {
    if (unsettled_.empty()) return false;
    const auto index = std::ranges::find(candidate_nodes_, owner) - candidate_nodes_.begin();
    // The key is affected if an unsettled member is its owner, or would be but for its drain.
    const std::array rivals{unsettled_[node_for(key, unsettled_)],
                            candidates_[static_cast<std::size_t>(index)]};
    if (node_for(key, rivals) != 0) return false;
  }
  return std::ranges::any_of(view_.members, [&](const placement_member& m) {
    if (!m.has_role) return false;
    return (!is_sealed(m) && !acts_alone_) ||
           (m.node != owner && (m.state.keeps_many || lists(m.state, key)));
  });
}

std::optional<std::uint32_t> placement::keeper_of(std::string_view key) const {
  for (const placement_member& m : view_.members)
    if (m.node != here && lists(m.state, key)) return m.node;
  // A host that cannot list its keys has those that it has owned before.
  const placement_member* best = nullptr;
  for (const placement_member& m : view_.members)
    if (m.state.keeps_many && is_sealed(m) && (!best || hashes_higher(key, m, *best))) best = &m;
  if (!best || best->node == here) return std::nullopt;
  return best->node;
}

/// Each of these hosts lists all its keys, which stay where they are.
placement::destination placement::route_among_drained(std::string_view key) const {
  const placement_member* best = &self();
  bool is_alone = true, is_known = true;
  for (const placement_member& m : view_.members) {
    if (!m.has_role) continue;
    is_alone = is_alone && m.node == here;
    is_known = is_known && (is_sealed(m) || acts_alone_);
    if (hashes_higher(key, m, *best)) best = &m;
  }
  if (is_alone || (is_sealed(self()) && lists(state(), key))) return {destination::kind::send};
  if (!is_known) return {destination::kind::vacant};
  return {destination::kind::send, keeper_of(key).value_or(state().keeps_many ? here : best->node)};
}

bool placement::hashes_higher(std::string_view key, const placement_member& a,
                              const placement_member& b) {
  const std::array both{serving_node{route_hash(b.name)}, serving_node{route_hash(a.name)}};
  return node_for(key, both) == 1;
}

placement::destination placement::without_owner() const {
  const bool is_expected = std::ranges::any_of(
      view_.members, [](const placement_member& m) { return m.has_role && !m.is_drained; });
  return {is_expected ? destination::kind::vacant : destination::kind::no_host};
}

placement::destination placement::route(std::string_view key, tick now) {
  using enum destination::kind;
  if (!knows_hosts_) return {meeting};
  if (is_singleton()) return route_to_singleton(now);
  if (kind_ == placement_kind::plain_keys && is_last_resort()) return route_among_drained(key);
  const std::optional<std::uint32_t> owner = owner_of(key, now);
  if (!owner) return without_owner();
  if (is_avoided(*owner, now)) return {vacant};
  return {is_moving(key, *owner) ? moving : send, *owner};
}

bool placement::serves(std::string_view key, tick now) {
  if (is_singleton())
    return state().claim == singleton_claim::waiting || state().claim == singleton_claim::running ||
           is_substitute(now);
  return knows_hosts_ && self().is_host() && owner_of(key, now) == here;
}

bool placement::is_foreign(std::string_view key, tick now) {
  if (view_.is_held_back) return true;
  if (is_singleton())
    return state().claim == singleton_claim::releasing ||
           (state().claim == singleton_claim::none && has_successor_ && !is_substitute(now));
  return has_successor_ && owner_of(key, now) != here;
}

bool placement::expects_backlog(tick now) const noexcept {
  return hands_over() && (!unsettled_.empty() || moves_all_keys_ || now - moved_at_ < backlog_ms);
}

bool placement::may_release() const noexcept {
  if (!hands_over() || state().is_sealed) return true;
  return is_singleton() && (is_yielding_ || state().claim == singleton_claim::none);
}

}  // namespace coppice::detail
