// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/pending_asks_private.hpp>

#include <coppice/actors/detail/assert.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// The greatest of the ascending `ids` that is below `id`, or zero.
std::uint64_t id_before(const std::vector<std::uint64_t>& ids, std::uint64_t id) noexcept {
  const auto found = std::ranges::lower_bound(ids, id);
  return found == ids.begin() ? 0 : found[-1];
}

void erase_id(std::vector<std::uint64_t>& ids, std::uint64_t id) noexcept {
  if (const auto found = std::ranges::lower_bound(ids, id); found != ids.end() && *found == id)
    ids.erase(found);
}

}  // namespace

bool pending_asks_by_key::has(const std::string& key) const {
  std::lock_guard lock{mutex_};
  return !keys_.empty() && keys_.contains(key);
}

std::optional<std::size_t> pending_asks_by_key::place_of(const std::string& key) const {
  const std::lock_guard lock{mutex_};
  const auto found = keys_.find(key);
  if (found == keys_.end() || found->second.in_flight == 0) return std::nullopt;
  return found->second.at;
}

std::vector<std::string> pending_asks_by_key::take_answered() {
  const std::lock_guard lock{mutex_};
  return std::exchange(answered_, {});
}

pending_ask::pending_ask(std::shared_ptr<pending_asks_by_key> by_key, std::string key,
                         std::uint64_t order, std::string_view from, const call_mark* delivery)
    : pending_(std::move(by_key)), order_(order), lane_(delivery ? delivery->lane : "") {
  if (delivery) mark_ = delivery->passed_on();
  mark_.from = from;
  mark_.lane = lane_;
  std::lock_guard lock{pending_->mutex_};
  at_ = &*pending_->keys_.try_emplace(std::move(key)).first;
  ++at_->second.users;
}

pending_ask::~pending_ask() {
  std::lock_guard lock{pending_->mutex_};
  erase_id(at_->second.open, mark_.number);
  erase_id(at_->second.open_one_way, mark_.number);
  at_->second.in_flight -= in_flight_;
  if (in_flight_) at_->second.end_backoff();
  if (in_flight_ && std::exchange(at_->second.is_awaited, false))
    pending_->answered_.push_back(at_->first);
  if (--at_->second.users == 0) pending_->keys_.erase(pending_->keys_.find(at_->first));
}

bool pending_ask::may_go_to(std::size_t place) const {
  std::lock_guard lock{pending_->mutex_};
  pending_asks_by_key::key_state& state = at_->second;
  const bool may_go = state.in_flight == 0 || (state.at == place && !state.broken);
  state.is_awaited = state.is_awaited || !may_go;
  return may_go;
}

bool pending_ask::fits_window(std::uint32_t most) const {
  const std::lock_guard lock{pending_->mutex_};
  const bool fits = at_->second.in_flight < most;
  at_->second.is_awaited = at_->second.is_awaited || !fits;
  return fits;
}

void pending_ask::back_off(tick now) {
  const std::lock_guard lock{pending_->mutex_};
  pending_asks_by_key::key_state& state = at_->second;
  if (!std::exchange(state.is_probing, false) && now < state.retry_at) return;
  state.retry_at = now + longest_pause_after(routing_backoff, ++state.refusals).count();
}

tick pending_ask::backoff_until() const {
  const std::lock_guard lock{pending_->mutex_};
  at_->second.is_awaited = at_->second.is_awaited || at_->second.is_probing;
  return at_->second.retry_at;
}

void pending_ask::end_backoff() {
  const std::lock_guard lock{pending_->mutex_};
  at_->second.end_backoff();
}

void pending_ask::goes_to(std::size_t place, std::uint64_t number, tick now, bool is_one_way) {
  std::lock_guard lock{pending_->mutex_};
  pending_asks_by_key::key_state& state = at_->second;
  // A request that is not refused in time counts as accepted, because its reply may depend on the
  // following ones.
  if (state.refusals > 0 && !std::exchange(state.is_probing, true))
    state.retry_at = now + routing_backoff.max_delay.count();
  if (!has_number()) {
    mark_.number = number;
    state.open.push_back(number);
    if (is_one_way) state.open_one_way.push_back(number);
  }
  mark_.oldest = state.open.front();
  mark_.after = id_before(state.open, mark_.number);
  mark_.follows_one_way = id_before(state.open_one_way, mark_.number) != 0;
  require(state.in_flight == 0 || state.at == place || !pending_->keeps_order,
          "a key's requests are at two nodes");
  state.broken = false;
  state.at = place;
  ++state.in_flight;
  in_flight_ = true;
}

void pending_ask::comes_back(request_stage stage, errc code) {
  std::lock_guard lock{pending_->mutex_};
  lost_ = stage == request_stage::lost;
  refused_ = code;
  uncertain_ = uncertain_ || stage != request_stage::waiting;
  const bool was_rolled_back = stage == request_stage::replayed && code == errc::moved;
  in_doubt_ = in_doubt_ || (stage != request_stage::waiting && !was_rolled_back);
  mark_.repeated = uncertain_;
  at_->second.broken = true;
}

void pending_ask::is_with_group() {
  std::lock_guard lock{pending_->mutex_};
  at_->second.in_flight -= in_flight_;
  in_flight_ = false;
}

}  // namespace coppice::detail
