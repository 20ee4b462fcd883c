// SPDX-License-Identifier: BSD-3-Clause
// The caller's side of an activity: starting it, and accepting its result.
#include <coppice/runtime/queue/activity/caller_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/actor_rows_private.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/detail/activity_calls.hpp>
#include <coppice/runtime/queue/outbox/outgoing_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <cstddef>

namespace coppice::detail {

namespace {

/// Half of a stored message, because the result holds the request and the reply.
constexpr std::size_t max_activity_request_bytes = std::size_t{256} << 10;

/// The generation is kept like that of a collection, which every way of erasing an actor removes.
/// 0: the actor has started no activity since it was created or erased.
std::uint64_t generation_of_caller(persister& caller) {
  const collection_ledger& heads = caller.rows().heads;
  const auto found = std::ranges::find(heads, collection_kind::activities, &collection_head::kind);
  return found == heads.end() ? 0 : found->generation;
}

std::uint64_t begin_generation(persister& caller) {
  caller.will_change();  // an actor without a state would lose its record after a day
  const std::uint64_t generation = durable_registry::of(caller.here().home()).unique_id();
  caller.rows().heads.push_back({{}, collection_kind::activities, generation});
  return generation;
}

result<void> check_activity(persister& caller, const receiver& to, const encoded_event& request) {
  if (const std::size_t bytes = request.fields.size();
      bytes > max_activity_request_bytes &&
      largest_form_size(request.fields) > max_activity_request_bytes)
    return exceeded(lasting_limit::request,
                    "the request has " + std::to_string(bytes) +
                        " bytes, but the limit for an activity is 256 KiB: store large data "
                        "elsewhere and send a reference to it");
  result<void> fits = check_storable(request.type, request.own, request.text(), request.failure);
  if (fits) fits = check_turn_size(caller.outbox(), request.fields.size());
  if (!fits || caller.is_turn_refused()) return fits;
  fits = check_backlog(caller, to);
  // A result is never refused, so the caller's inbox must have room now, unless this turn makes it.
  if (!fits || is_draining(caller, *caller.own_group())) return fits;
  return check_backlog(caller, *caller.own_group());
}

}  // namespace

void start_encoded(persister& caller, cell* to, const encoded_event& request) {
  caller.will_add_rows();
  // By id, because the activity's supervisor may have restarted since the ref was made.
  const receiver_ptr activity =
      to ? durable_registry::of(to->home()).receiver_named(std::string{to->id()}) : nullptr;
  if (!activity)
    throw bad_result{error{errc::invalid,
                           "`start_activity` was given an empty ref: pass the result of "
                           "`children::activity` or `find_activity`"}};
  if (const auto accepted = check_activity(caller, *activity, request); !accepted)
    return caller.refuse_turn(accepted.error());
  caller.will_store(activity->backlog->id, {data_role::message, &request.own});
  const std::uint64_t generation = generation_of_caller(caller);
  const std::string& actor = caller.outbox().sender();
  const stored_message wrapped{.to = from_key_segment(actor),
                               .from = actor,
                               .event = std::string{request.type.wire_name},
                               .shape = request.own.shape,
                               .names = request.own.names,
                               .fields = std::string{request.text()},
                               .nonce = generation != 0 ? generation : begin_generation(caller)};
  caller.outbox().add(
      message_for_queue(activity->backlog, actor, wrapped.to, {}, row_value(wrapped)));
}

result<void> check_caller(persister& caller, std::uint64_t generation) {
  if (generation == generation_of_caller(caller)) return {};
  constexpr const char* text =
      "the actor that started this activity has been erased since, so a retry cannot succeed; "
      "undo the activity's effect if necessary, and drop this letter";
  return error_access::refusal(
      error{errc::invalid, cause_of_kind(cause_kind::erased_caller, text, caller.here().path())});
}

/// It depends neither on a clock nor on the store, which may have been restored from a backup.
std::string new_idempotency_key(persister& caller) {
  std::string key;
  append_hex(key, route_hash(caller.record()), 16);
  append_hex(key, durable_registry::of(caller.here().home()).unique_id(), 16);
  return key;
}

}  // namespace coppice::detail
