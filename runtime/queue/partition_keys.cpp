// SPDX-License-Identifier: BSD-3-Clause
// Messages whose event has another `key` in this build than in the build that stored them. The
// stored key orders the deliveries, and this build's key selects the consumer. If they differed, a
// keyed consumer would get its messages out of order, and take the earlier ones for duplicates.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

const char* partition::check_key(pending_delivery& p, const request& message) const {
  // An inbox does not know its events' types, so the receiver checks their keys.
  if (limiter_->source.is_inbox || !context_of(here_).rules.check_stored_key) return nullptr;
  const schema::key_reader key_in = limiter_->event_schema.key_in;
  const std::string key = key_in ? key_in(message) : std::string{};
  p.key = route_hash(key);
  if (!key_in || order_hash(key) == p.what.event.key) return nullptr;
  if (p.what.event.key == partition_schedule::no_key)
    return "it was stored without a key, and the event has a `key` in this build; retry it to "
           "deliver it under that key";
  return "it was stored under another key: the event's `key` has changed; retry it to deliver it "
         "under the new key";
}

/// The message stays in this partition. That is enough for a durable consumer, which deduplicates
/// the messages of each partition separately.
void partition::rekey_letter(dead_event& letter) {
  const std::uint64_t number = letter.what.number;
  const schema::key_reader key_in = limiter_->event_schema.key_in;
  if (!key_in || !letters_.contains(number) || !context_of(here_).rules.check_stored_key) return;
  block_reader stored{std::make_shared<const std::string>(letter.event)};
  event_row e;
  if (!stored.next(e) || e.shape >= verdicts_.size() || !verdicts_[e.shape].conflict.empty())
    return;
  reader from{std::as_bytes(std::span{e.body}), e.body.size() * 64 + 65'536};
  const trace_scope never_sent{nullptr};
  const std::unique_ptr<node, void (*)(node*) noexcept> event{
      limiter_->event.wire->decode_event(from), &destroy};
  if (!event) return;
  if (const std::uint32_t key = order_hash(key_in(*event)); std::exchange(e.key, key) == key)
    return;
  block_writer rekeyed;
  rekeyed.add(e);
  letter.event = rekeyed.take();
  rekey_position(number, e.key);
  if (!ledger_.origin_of(number)) return;
  const letter_origin origin{ledger_.first_number(number), e.key};
  ledger_.settle(number);
  ledger_.track(number, origin);
}

}  // namespace coppice::detail
