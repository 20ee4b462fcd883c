// SPDX-License-Identifier: BSD-3-Clause
// Where a durable actor's record is, and what one incarnation leaves to the next.
#include <coppice/runtime/durable/durable.hpp>

#include <coppice/actors/detail/cell_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

thread_local std::shared_ptr<durable_place> place_now;

}  // namespace

place_of_new::place_of_new(std::shared_ptr<durable_place> x) noexcept { place_now = std::move(x); }
place_of_new::~place_of_new() { place_now.reset(); }
const std::shared_ptr<durable_place>& place_of_new::current() noexcept { return place_now; }

void durable_place::replay(cell& here) noexcept {
  node_queue events;
  const auto take_events = [&events](output_list& from) {
    output_list sends;
    while (deferred_output* const x = from.pop()) {
      if (node* const event = x->take_back()) {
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

void durable_turns::add_use(std::vector<schema_use>& to, const schema_use& use) {
  to.push_back(use);
}

void durable_turns::check(const cell& parent, const group_spec& spec, const state_type& state,
                          const std::vector<schema_use>& events,
                          const std::vector<schema_use>& replies,
                          const std::vector<collection_spec>& collections) {
  refuse_in_subtree(parent, "group", spec.id);
  durable_registry& registry = durable_registry::of(parent.home());
  if (!registry.open_store)
    throw bad_result{error{errc::invalid,
                           "the actors of \"" + spec.id +
                               "\" are durable, but this actor system has no store: run them in a "
                               "node, see coppice::run and coppice::node",
                           parent.path()}};
  registry.open_store();
  const auto require = [&parent](const auto& outcome) {
    if (!outcome)
      throw bad_result{error{errc::invalid, outcome.error().why()->what, parent.path()}};
  };
  const std::string path = parent.path() + '/' + spec.id;
  const bool is_served = context_of(parent).has_role(spec.role);
  require(
      registry.add(spec.id, path,
                   {.state = state, .events = events, .is_served = is_served, .replies = replies}));
  if (!state.own) return;
  const auto rows = group_rows::of(spec.id, *state.own, collections, registry.unique_id());
  require(rows);
  registry.declare_rows(*rows);
  for (const declared_collection& x : (*rows)->collections)
    require(registry.add(x.id, path, {x.type, {}, is_served, x.kind}));
  if (!collections.empty()) start_row_sweeper(parent.home());
}

void durable_turns::declare(cell& group, const group_spec& spec, bool is_singleton, bool is_topic) {
  using enum receiver::kind;
  durable_registry::of(group.home())
      .declare(spec.id, {.what = is_topic       ? topic
                                 : is_singleton ? singleton
                                                : keyed,
                         .address = cell_ptr{&group},
                         .queue = as_queue(spec.inbox, derived_id(spec.id, ".inbox"), spec.role),
                         .idempotency_ttl = spec.idempotency_ttl});
}

std::shared_ptr<durable_place> durable_turns::place_of(const cell& group, const std::string& key,
                                                       bool keyed) {
  auto place = std::make_shared<durable_place>();
  place->key = key;
  place->scope = keyed ? consumer_scope::one_key : consumer_scope::many_keys;
  place->record = actor_record_key(group.id(), key);
  const durable_registry& registry = durable_registry::of(group.home());
  place->at = registry.store_of(place->record);
  if (registry.sharded)
    place->shard = static_cast<std::uint8_t>(registry.sharded->index_of(place->record));
  place->rows = registry.rows_of(group.id());
  return place;
}

}  // namespace coppice::detail
