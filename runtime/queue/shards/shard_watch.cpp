// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/shards/shard_watch_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/partition_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace coppice::detail {

partition::shard_watch::shard_watch(partition& of, std::shared_ptr<const store::shard_set> shards)
    : of_(of),
      shards_(std::move(shards)),
      peers_(context_of(of.here_).stalls),
      own_(1U << shards_->index_of(of.record_.record())) {
  if (const cell_ptr& consumer = of.limiter_->consumer)
    consumer_ = durable_registry::of(of.here_.home()).receiver_at(*consumer);
}

bool partition::shard_watch::update(tick now) {
  constexpr tick check_interval_ms = 500;
  const std::uint32_t stalled = shards_->stalled();
  if (now >= next_check_) {
    next_check_ = now + check_interval_ms;
    for (auto& [shard, numbers] : waiting_)
      if ((shard & stalled) == 0) resume(numbers);
    if (const auto version = peers_.version(); std::exchange(peers_version_, version) != version)
      resume(waiting_for_peers_);
    // Returning a permit may change the record, which needs a turn.
    if (is_any_stalled() && of_.record_.in_turn()) release_permits((own_ & stalled) != 0);
  }
  if (of_.schedule_.size() > 0) of_.wake_at(next_check_);
  return (own_ & stalled) == 0;
}

void partition::shard_watch::resume(std::vector<std::uint64_t>& numbers) {
  for (const std::uint64_t number : std::exchange(numbers, {})) of_.schedule_.resume(number);
}

void partition::shard_watch::release_permits(bool is_cut_off) {
  for (auto number = of_.reads_.after(0); is_cut_off && number; number = of_.reads_.after(0)) {
    of_.reads_.remove(*number);
    of_.give_back(*number);
  }
  for (pending_delivery* const p : std::vector{of_.in_flight_}) {
    if (!is_cut_off && !is_consumer_stalled(*p)) continue;
    // A durable consumer's delivery may be part of a run, so it stays in flight. Any other must not
    // start without a permit, because `max_in_flight` protects what its handler calls.
    if (consumer_) p->is_stalled = p->is_stalled || of_.permits_.release_stalled();
    else if (p->timer.withdraw()) of_.give_back(of_.remove_in_flight(*p)->number);
  }
}

std::string partition::shard_watch::key_of_consumer(const request& message) const {
  if (!consumer_ || consumer_->build_broker_inbox) return {};
  const schema::key_reader key_in = of_.limiter_->event_schema.key_in;
  if (of_.policy_->schedules_by_receiver())
    return static_cast<const request_node<stored_message>&>(message).value.to;
  if (consumer_->what == receiver::kind::singleton) return "0";
  if (consumer_->what != receiver::kind::keyed)  // as in `keyed_group::any_key`
    return std::to_string(partition_for(key_in ? key_in(message) : of_.names_.name()));
  return key_in ? key_in(message) : std::string{};
}

bool partition::shard_watch::is_stalled_at_peer(const pending_delivery& p) const {
  return p.consumer_shard != 0 &&
         (p.consumer_shard & peers_.at_owner(consumer_->backlog->id, p.consumer_key)) != 0;
}

bool partition::shard_watch::is_consumer_stalled(const pending_delivery& p) const {
  return (p.consumer_shard & shards_->stalled()) != 0 || is_stalled_at_peer(p);
}

bool partition::shard_watch::admit(pending_delivery& p, const request& message) {
  p.consumer_key = key_of_consumer(message);
  if (p.consumer_key.empty()) return true;
  p.consumer_shard =
      1U << shards_->index_of(actor_record_key(consumer_->backlog->id, p.consumer_key));
  if ((p.consumer_shard & shards_->stalled()) != 0) waiting_[p.consumer_shard].push_back(p.number);
  else if (is_stalled_at_peer(p)) waiting_for_peers_.push_back(p.number);
  else return true;
  of_.schedule_.suspend(p.number);
  of_.end_search(p.number, false);
  of_.limiter_->give_back();
  if (p.probe) of_.limiter_->allow_probe();
  return false;
}

/// Any handler may have asked an actor on the stalled shard, and have returned or thrown the error.
/// A queue with one attempt must not repeat a handler, and the timeout of an activity more likely
/// comes from an outside service.
bool partition::shard_watch::explains(const pending_delivery& p, errc code,
                                      const cause_ptr& why) const {
  if (!is_any_stalled() || of_.limiter_->spec.retry.max_attempts <= 1) return false;
  if (of_.policy_->results() && !is_consumer_stalled(p)) return false;
  constexpr std::array of_waiting{errc::timeout, errc::expired, errc::limit, errc::overloaded};
  return std::ranges::any_of(of_waiting, [&](errc each) {
    if (code != errc::crashed) return code == each;
    return find_cause(kind_of_unhandled(each), why) != nullptr;
  });
}

}  // namespace coppice::detail
