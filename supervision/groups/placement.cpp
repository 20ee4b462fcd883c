// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/placement_private.hpp>

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

namespace coppice::detail {

namespace {

/// One host between two drains, or during one.
std::uint64_t identity_of(const placement_member& m) {
  return route_hash(m.name + '#' + std::to_string(m.epoch));
}

}  // namespace

placement::placement(placement_kind kind, std::string id, placement_member self, tick now)
    : kind_(kind),
      id_(std::move(id)),
      view_{.members = {std::move(self)}},
      seen_at_(now),
      own_keys_(kind != placement_kind::replicas && kind != placement_kind::durable_keys) {
  decide(now);
}

// ---- events -------------------------------------------------------------------------------------

void placement::on_view(placement_view view, tick now) {
  pass_time(now);
  view.members.front().state = std::move(self().state);
  std::swap(view_, view);
  if (state().life == 0) self().state.life = self().epoch;
  if (kind_ == placement_kind::durable_keys) compare_with(view);
  decide(now);
}

void placement::compare_with(const placement_view& before) {
  closed_elsewhere_.clear();
  // Both lists are sorted by node.
  auto current = view_.members.begin();
  for (const placement_member& old : std::span{before.members}.subspan(1)) {
    while (current != view_.members.end() && current->node < old.node) ++current;
    const bool is_gone = current == view_.members.end() || current->node != old.node;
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

void placement::on_check(std::uint32_t from, const placement_check& check, tick now) {
  pass_time(now);
  own_keys_.on_check(from, check);
  decide(now);
}

void placement::on_report(std::uint32_t from, const host_report* report, tick now) {
  reports_.on_report(from, report);
  on_time(now);
}

void placement::pass_time(tick now) {
  const tick passed = std::min(now - std::exchange(seen_at_, now), 2 * poll_ms);
  age_ += passed;
  if (!knows_hosts_) return;
  own_keys_.on_time_passed(passed);
  vacant_for_ += state().lacks_holder ? passed : 0;
  unserved_for_ += is_any_unserved_ ? passed : 0;
}

bool placement::needs_time() const noexcept {
  const bool is_unserved = (is_any_unserved_ && unserved_for_ < 2 * patience_ms) ||
                           (kind_ == placement_kind::plain_singleton && state().lacks_holder &&
                            vacant_for_ < longest_vacancy_ms);
  const bool is_settling = self().is_host() && !state().is_established && age_ < settling_ms;
  return !knows_hosts_ || own_keys_.needs_time() || is_unserved || is_settling ||
         probation_.needs_time();
}

// ---- decisions ----------------------------------------------------------------------------------

void placement::decide(tick now) {
  // One more poll lets a peer answer that has paused for exactly that long.
  const bool is_choice_safe =
      kind_ == placement_kind::replicas || kind_ == placement_kind::durable_keys;
  knows_hosts_ = knows_hosts_ || view_.has_met_peers ||
                 (is_choice_safe ? age_ >= short_meeting_ms : age_ > meeting_ms + poll_ms);
  const auto routes = [this] {
    return std::tuple{digest_, is_settled_, candidates_, former_holders_.size()};
  };
  const auto before = routes();
  rank_hosts();
  if (self().has_role) follow_probation(now);
  list_candidates();
  if (is_singleton()) release_if_due();
  follow_reports();
  if (is_singleton()) claim_if_due(now);
  else if (kind_ != placement_kind::replicas) follow_hand_over();
  if (before != routes()) ++routes_version_;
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
    return m.rank < self().rank && !m.has_given_up() && (m.is_host() || is_starting);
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
  // Plain keys need one owner even then, because no store decides between two instances.
  const bool is_all_drained = kind_ == placement_kind::plain_keys && is_last_resort();
  candidates_.clear();
  candidate_nodes_.clear();
  is_degraded_.clear();
  for (const placement_member& m : view_.members) {
    if (m.node == here ? !is_own_candidate : !m.is_host() && !(is_all_drained && m.has_role))
      continue;
    const bool is_outranked = ranking_.is_outranked(m);
    if (is_outranked && m.state.claim == singleton_claim::none) continue;
    is_degraded_.push_back(is_degraded(m) || is_outranked);
    candidates_.push_back({route_hash(m.name), is_degraded_.back()});
    candidate_nodes_.push_back(m.node);
  }
}

/// Durable keys avoid a host that is not ready, so that is a change of the view as well.
std::uint64_t placement::identity_in_view(const placement_member& m) const {
  const bool is_unready = kind_ == placement_kind::durable_keys && !m.is_ready;
  return identity_of(m) + (m.is_withdrawn ? 1 : 0) + (is_unready ? 2 : 0);
}

/// The store decides between two instances, so a durable group waits for no silent node.
bool placement::is_skipped(const placement_member& m) const noexcept {
  return (kind_ == placement_kind::durable_keys || kind_ == placement_kind::durable_singleton) &&
         m.node != here && (m.is_suspect || is_bypassed(m));
}

/// The view covers only what the hosts announce themselves, so nodes that reach the same hosts
/// agree.
void placement::follow_reports() {
  std::set<std::uint32_t> ranks;
  for (const placement_member& m : view_.members)
    if (m.has_role) ranks.insert(m.rank);
  digest_ = knows_hosts_ ? 1 : 0;
  for (const placement_member& m : view_.members) {
    // Among equal ranks, nothing moves when a host is established.
    const bool is_established = ranks.size() > 1 && m.state.is_established;
    if (m.has_role && knows_hosts_)
      digest_ += route_hash(std::to_string(identity_in_view(m)) + (is_established ? "+" : ""));
  }
  if (self().has_role)
    own_keys_.observe(view_.members, digest_, [this](const auto& m) { return is_skipped(m); });
  reports_.observe(view_.members, digest_);
  is_settled_ = knows_hosts_ && std::ranges::all_of(view_.members, [this](const auto& m) {
                  if (!m.has_role || is_skipped(m)) return true;
                  if (m.node == here) return own_keys_.is_sealed();
                  // A singleton's claim comes with an announcement, which must match the report.
                  const host_reports::host& said = *reports_.find(m.node);
                  return said.is_complete && (!is_singleton() || said.announced == said.version);
                });
}

/// Keys move only to a host that has joined, or away from one that is drained. All of them move if
/// the best rank changes.
void placement::follow_hand_over() {
  if (is_settled_) recent_owners_.clear();
  std::set<std::uint64_t> settled;
  unsettled_.clear();
  moves_all_keys_ = false;
  for (const placement_member& m : view_.members) {
    if (!m.has_role) continue;
    const std::uint64_t identity = identity_in_view(m);
    const bool is_best = ranking_.is_level_with_best(m);
    if (is_settled_ || settled_.contains(identity)) settled.insert(identity);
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
  if (is_settled_) return false;
  if (moves_all_keys_ || is_last_resort()) return true;
  if (unsettled_.empty()) return false;
  const auto index = std::ranges::find(candidate_nodes_, owner) - candidate_nodes_.begin();
  // The key is affected if an unsettled member is its owner, or would be but for its drain.
  const std::array rivals{unsettled_[node_for(key, unsettled_)],
                          candidates_[static_cast<std::size_t>(index)]};
  return node_for(key, rivals) == 0;
}

/// Empty if no other host lists the key.
std::optional<placement::destination> placement::route_by_lists(const std::string& key) const {
  std::optional<destination> found;
  for (const std::uint32_t node : reports_.keepers()) {
    const auto& keys = reports_.find(node)->keys;
    const auto listed = keys.find(key);
    if (listed == keys.end() ||
        is_skipped(*std::ranges::find(view_.members, node, &placement_member::node)))
      continue;
    if (listed->second == key_listing::held) return destination{destination::kind::moving, node};
    found = {destination::kind::send, node};
  }
  return found;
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

placement::destination placement::route(const std::string& key, tick now) {
  const key_listing own = own_keys_.find(key);
  if (own == key_listing::held) return {destination::kind::moving};
  if (own == key_listing::gone) return route_onward(key, now);
  // The previous host may not have finished its transfer to this one.
  const std::optional<destination> listed = route_by_lists(key);
  return listed && listed->what == destination::kind::moving ? *listed
                                                             : destination{destination::kind::send};
}

placement::destination placement::route_onward(const std::string& key, tick now) {
  using enum destination::kind;
  if (!knows_hosts_) return {meeting};
  if (const auto listed = route_by_lists(key))
    return is_avoided(listed->node, now) ? destination{vacant} : *listed;
  return route_to_owner(key, now);
}

placement::destination placement::route_transfer(const std::string& key, tick now) {
  using enum destination::kind;
  const destination to = route_onward(key, now);
  const bool is_held_here = own_keys_.find(key) == key_listing::held;
  return to.what == moving && is_held_here ? route_to_owner(key, now) : to;
}

placement::destination placement::route_to_owner(const std::string& key, tick now) {
  using enum destination::kind;
  if (is_singleton()) return route_to_singleton(now);
  const std::optional<std::uint32_t> owner = owner_of(key, now);
  if (!owner) return without_owner();
  if (is_avoided(*owner, now)) return {vacant};
  return {is_moving(key, *owner) ? moving : send, *owner};
}

bool placement::serves(const std::string& key, tick now) {
  if (is_singleton())
    return state().claim == singleton_claim::waiting || state().claim == singleton_claim::running ||
           is_substitute(now);
  const destination to = route_onward(key, now);
  return self().is_host() && to.what == destination::kind::send && to.node == here;
}

bool placement::is_foreign(std::string_view key, tick now) {
  if (view_.is_held_back) return true;
  if (is_singleton())
    return state().claim == singleton_claim::releasing ||
           (state().claim == singleton_claim::none && has_successor_ && !is_substitute(now));
  return owner_of(key, now).value_or(here) != here;
}

const placement_state& placement::announcement() {
  self().state.version = self().has_role ? own_keys_.version() : 0;
  return state();
}

const placement_member* placement::find_member(std::string_view name) const {
  const auto found = std::ranges::find(view_.members, name, &placement_member::name);
  return found == view_.members.end() ? nullptr : &*found;
}

}  // namespace coppice::detail
