// SPDX-License-Identifier: BSD-3-Clause
// Messages whose event has another `key` in this build than in the build that stored them. They
// become dead letters (see `partition_policy::route`), and get their new key when they are retried.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

/// The message stays in this partition. That is enough for a durable consumer, which deduplicates
/// the messages of each partition separately.
void partition::rekey_letter(dead_event& letter) {
  const std::uint64_t number = letter.what.number;
  const schema::key_reader key_in = limiter_->event_schema.key_in;
  if (!key_in || !letters_.contains(number) || !context_of(here_).rules.check_stored_key) return;
  block_reader stored{std::make_shared<const std::string>(letter.event)};
  event_row e;
  if (!stored.next(e) || !schemas_.contains(e.shape) ||
      !schemas_.verdict_on(e.shape).conflict.empty())
    return;
  reader from = bounded_reader(e.body);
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
