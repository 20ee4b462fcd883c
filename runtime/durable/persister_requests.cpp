// SPDX-License-Identifier: BSD-3-Clause
// The requests that a durable actor makes: their derived keys, and when they leave.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace coppice::detail {

namespace {

void drop_expired(saved_counts_by_origin& all, std::int64_t now) {
  std::erase_if(all, [now](const auto& each) { return each.second.expiry < now; });
}

}  // namespace

// ---- derived keys -------------------------------------------------------------------------------

void persister::derive_keys_from(std::string identity, std::int64_t ttl) noexcept {
  origin_ = {.identity = std::move(identity), .ttl = ttl, .is_key = true};
}

/// Empty: no other run of the turn could be recognised.
std::string persister::identity_of_message() {
  if (const stored_message* const message = stored_in_turn(); message && !message->reminder.empty())
    return "r" + hex_of(message->nonce);
  if (mark_ && !mark_->lane.empty()) return key_of_delivery(*mark_);
  if (mark_ && mark_->is_sent_on()) return "n" + hex_of(mark_->number) + std::string{mark_->from};
  if (turn_.by != trigger::event) return {};
  // Only this process can handle the message again.
  const deferral_tag tag = received_deferral();
  origin_.local_id = tag.sender == deferred_output::replay_sender ? tag.id : registry_.unique_id();
  return "l" + hex_of(origin_.local_id);
}

/// Null: the turn's requests get no keys.
derived_keys* persister::keys_of_turn() {
  if (origin_.keys) return origin_.keys.get();
  if (!in_turn() || !context_.rules.derive_request_keys) return nullptr;
  if (origin_.identity.empty() && !origin_.is_continuation)
    origin_.identity = identity_of_message();
  if (origin_.identity.empty()) return nullptr;
  std::int64_t ttl = origin_.ttl;
  if (origin_.is_key) {
    const std::int64_t own = own_group()->idempotency_ttl.count();
    ttl = ttl == 0 ? own : std::min(ttl, own);
  }
  origin_.keys = std::make_unique<derived_keys>(record(), origin_.identity, ttl);
  origin_.keys->resume(dedup_.requests);
  return origin_.keys.get();
}

/// A forwarder's id may differ between two runs, as on another node, but a durable group's cannot.
derived_keys::issued persister::next_key(const cell* to, const event_type& event,
                                         std::string_view key, std::uint64_t content) {
  derived_keys* const keys = keys_of_turn();
  if (!keys) return {};
  std::string receiver{to && to->type().durable ? to->id() : std::string_view{}};
  receiver.append(1, '/').append(name_of_event(event)).append(1, '/').append(key);
  return keys->next(receiver, content);
}

void persister::on_request_failed(derived_keys::issued failed) {
  if (origin_.keys && !failed.key.text.empty()) origin_.keys->on_failed(std::move(failed));
}

/// Only a change of the state can make the next run skip the requests so far.
void persister::save_request_counts() {
  constexpr std::size_t max_unfinished_turns = 4'096;
  if (!turn_.changed || !origin_.keys) return;
  const std::int64_t now = wall_now();
  drop_expired(dedup_.requests, now);
  if (dedup_.requests.size() >= max_unfinished_turns &&
      !dedup_.requests.contains(origin_.keys->origin()))
    return refuse_turn(error_access::refusal(
        error{errc::limit,
              "the actor has 4096 handlers that have made requests, awaited `commit` and then "
              "failed; they count until their retries succeed or `idempotency_ttl` has passed",
              here_.path()}));
  dedup_.requests[origin_.keys->origin()] = {now + own_group()->idempotency_ttl.count(),
                                             origin_.keys->counts()};
}

/// A queue or a caller with an idempotency key may repeat a turn that has failed.
void persister::forget_request_counts(const deferred_output* x) {
  if (turn_.changed) drop_expired(dedup_.requests, wall_now());
  const bool may_be_repeated = origin_.is_key || (mark_ && mark_->delivery);
  if (may_be_repeated && x && x->asked() && !x->succeeded()) return;
  const derived_keys* const keys = keys_of_turn();
  if (keys && dedup_.requests.erase(keys->origin()) > 0) turn_.changed = true;
}

// ---- requests and their continuations -----------------------------------------------------------

void persister::ask(cell* to, request* x, waiting& w, std::int64_t ms) {
  request* const ready = here_.prepare_ask(to, x, w, ms);
  if (!ready) return;
  // If other processes write the record, a turn's first request waits for a version check.
  update_sharing();
  const bool checked = turn_.asks == turn_state::requests::deferred;
  if (is_idle() && (!shared_ || checked)) {
    if (!checked) turn_.asks = turn_state::requests::sent;
    return to->ask(ready);
  }
  turn_.asks = turn_state::requests::deferred;
  unsent_.add(new deferred_send{cell_ptr{to}, ready});
  advance();
}

persister::continuation persister::continuation_of(request_key key) {
  if (in_turn() && turn_.may_fail && !is_undone_) is_undone_ = std::make_shared<bool>(false);
  return {turn_number_, is_undone_, keyed_, std::move(key)};
}

void persister::continue_with(continuation next) {
  if (next.is_undone && *next.is_undone) return;
  // The rollback of another message's turn would take the continuation's changes with it.
  if (in_turn() && turn_.may_fail && next.turn != turn_number_)
    return postponed_.push_back(std::move(next));
  const bool is_own_turn = !in_turn();
  if (is_own_turn) begin(false);
  turn_origin origin{
      .identity = std::move(next.key.text), .ttl = next.key.ttl, .is_continuation = true};
  std::swap(keyed_, next.keyed);
  std::swap(origin_, origin);
  next.body();
  std::swap(origin_, origin);
  std::swap(keyed_, next.keyed);
  if (is_own_turn) end(nullptr);
}

void persister::run_postponed() {
  for (continuation& each : std::exchange(postponed_, {})) continue_with(std::move(each));
}

}  // namespace coppice::detail
