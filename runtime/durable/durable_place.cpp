// SPDX-License-Identifier: BSD-3-Clause
// Where a durable actor's record is, and what one incarnation leaves to the next.
#include <coppice/runtime/durable/durable.hpp>

#include <coppice/actors/detail/cell_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

thread_local std::shared_ptr<durable_place> place_now;

void tag_with_local_id(node& message, std::uint64_t id, core& home) {
  owned_span& span = static_cast<traced_node&>(message).trace;
  trace_context origin = span ? span->origin : trace_context{};
  origin.deferral = {.sender = deferred_output::replay_sender, .id = id};
  owned_span tagged{new trace_span{home.traces, origin}};
  if (span) {
    span->fail("retried", nullptr);
    tagged->record.name = span->record.name;
  }
  span = std::move(tagged);
}

}  // namespace

shared_place::shared_place(std::shared_ptr<durable_place> x) noexcept : place_(std::move(x)) {}
shared_place::shared_place(shared_place&& other) noexcept = default;
shared_place::~shared_place() = default;
durable_place& shared_place::get() const noexcept { return *place_; }

place_of_new::place_of_new(const shared_place& x) noexcept { place_now = x.place_; }
place_of_new::~place_of_new() { place_now.reset(); }
const std::shared_ptr<durable_place>& place_of_new::current() noexcept { return place_now; }

void durable_place::replay(cell& here) noexcept {
  node_queue events;
  const auto take_events = [&events, &here](output_list& from) {
    output_list sends;
    while (deferred_output* const x = from.pop()) {
      if (node* const event = x->take_back()) {
        if (x->local_id != 0) tag_with_local_id(*event, x->local_id, here.home());
        event->next = nullptr;
        events.append(event);
        delete x;
      } else {
        sends.add(x);
      }
    }
    return sends;
  };
  sent = take_events(sent);
  take_events(unsent);
  replayed_up_to = std::max(replayed_up_to, here.handled());
  std::uint64_t count = 0;
  for (const node* x = events.first; x; x = x->next) ++count;
  replayed_up_to += count;
  drain_at = count == 0 ? 0 : here.handled() + count;
  here.handle_again(events.first);
}

void durable_place::return_events(cell& here, bool final) noexcept {
  if (!context_of(here).rules.release_orphaned_requests) return;
  replay(here);
  if (final) abandon_sent(here);
}

bool durable_place::has_uncommitted_events() const noexcept {
  return sent.has_one_way_event() || unsent.has_one_way_event() ||
         (running && (running->sent_.has_one_way_event() || running->unsent_.has_one_way_event()));
}

void durable_place::abandon_sent(cell& here) noexcept {
  while (deferred_output* const x = sent.pop()) {
    node* const event = x->take_back();
    if (!event) {
      x->abandon();
    } else if (is_one_way_request(*event)) {
      // Its sender cannot ask again, so its group does.
      static_cast<request*>(event)->stage = request_stage::replayed;
      answer_failed(static_cast<request*>(event), errc::stopped,
                    make_cause("the store did not acknowledge the commit", here.path()));
    } else if (event->type->kind == node_kind::request) {
      answer_failed(static_cast<request*>(event), errc::timeout,
                    make_cause("the store did not acknowledge the commit, and the record no longer "
                               "shows whether it was written; the request may have been executed",
                               here.path()));
    } else {
      here.home().dead(dead_letter_reason::unconfirmed, *event, &here);
      destroy(event);
    }
    delete x;
  }
}

shared_place durable_turns::place_of(const cell& group, const std::string& key, bool keyed) {
  auto place = std::make_shared<durable_place>();
  place->key = key;
  place->scope = keyed ? consumer_scope::one_key : consumer_scope::many_keys;
  place->record = actor_record_key(group.id(), key);
  const durable_registry& registry = durable_registry::of(group.home());
  place->at = registry.store_of(place->record);
  if (registry.sharded)
    place->shard = static_cast<std::uint8_t>(registry.sharded->index_of(place->record));
  place->rows = registry.rows_of(group.id());
  return shared_place{std::move(place)};
}

}  // namespace coppice::detail
