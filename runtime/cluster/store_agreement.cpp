// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/store_agreement_private.hpp>

#include <algorithm>
#include <tuple>

namespace coppice {

namespace {

bool precedes(const store_announcement& a, const store_announcement& b) {
  return std::tie(a.since, a.id) < std::tie(b.since, b.id);
}

}  // namespace

void store_agreement::propose(const std::string& id, std::uint64_t wall_time) {
  if (own_) established_ = own_ = {id, own_->since, true};  // it has served from it all along
  else own_ = {id, wall_time};
  for (std::size_t i = 0; i < peers_.size(); ++i) hear(i, store_announcement{peers_[i].said});
  establish_if_possible();
}

void store_agreement::hear(std::size_t peer, const store_announcement& theirs) {
  if (theirs.id.empty()) return;
  peers_[peer].said = theirs;
  if (!own_ || own_->id.empty()) return;
  if (theirs.established && (!established_ || precedes(theirs, *established_))) {
    // Taking precedence makes the minority yield by the usual rule.
    if (theirs.id != own_->id && has_majority() && theirs.since > 0)
      established_->since = theirs.since - 1;
    else established_ = theirs;
  }
  establish_if_possible();
}

void store_agreement::settle(std::size_t peer) {
  peers_[peer].settled = true;
  establish_if_possible();
}

void store_agreement::lose(std::size_t peer) {
  peers_[peer].said = {};
  establish_if_possible();
}

bool store_agreement::has_majority() const {
  const auto agrees = [this](const peer_state& p) {
    return p.said.reachable && p.said.id == own_->id;
  };
  const auto counts = [](const peer_state& p) { return !p.optional || !p.said.id.empty(); };
  const auto users = 1 + std::count_if(peers_.begin(), peers_.end(), agrees);
  const auto nodes = 1 + std::count_if(peers_.begin(), peers_.end(), counts);
  return decision() == verdict::admitted && 2 * users > nodes;
}

void store_agreement::establish_if_possible() {
  if (!own_ || own_->id.empty() || established_) return;
  const auto objects = [this](const peer_state& p) {
    return !p.settled || (!p.said.id.empty() && p.said.id != own_->id && precedes(p.said, *own_));
  };
  if (std::none_of(peers_.begin(), peers_.end(), objects))
    established_ = {own_->id, own_->since, true};
}

void store_agreement::observe(bool reachable, time_point now) {
  constexpr std::chrono::seconds cut_off_after{5};
  reachable_ = reachable;
  const auto reaches = [](const peer_state& p) { return p.said.reachable; };
  if (reachable || std::none_of(peers_.begin(), peers_.end(), reaches)) behind_since_.reset();
  else if (!behind_since_) behind_since_ = now;
  cut_off_ = behind_since_ && now - *behind_since_ >= cut_off_after;
}

store_agreement::verdict store_agreement::decision() const noexcept {
  if (own_ && own_->id.empty()) return verdict::admitted;
  if (!established_) return verdict::undecided;
  return established_->id == own_->id ? verdict::admitted : verdict::refused;
}

store_announcement store_agreement::announcement() const {
  store_announcement now = established_ ? *established_ : own_.value_or(store_announcement{});
  now.reachable = reachable_ && decision() == verdict::admitted;
  return now;
}

}  // namespace coppice
