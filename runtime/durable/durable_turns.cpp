// SPDX-License-Identifier: BSD-3-Clause
// The part of a durable actor's turns that does not depend on its class.
#include <coppice/runtime/durable/detail/durable_turns.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <string>

namespace coppice::detail {

durable_turns::stored_types::stored_types() = default;
durable_turns::stored_types::~stored_types() = default;

void durable_turns::stored_types::add_event(data_role role, const schema& of,
                                            std::string_view request) {
  events.push_back({role, &of, request});
}

void durable_turns::stored_types::add_remote_reply(const schema& of) {
  replies.push_back({data_role::remote_reply, &of});
}

void durable_turns::check(const cell& parent, const group_options& spec,
                          const stored_types& stored) {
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
  require(registry.add(spec.id, path,
                       {.state = stored.state,
                        .events = stored.events,
                        .is_served = is_served,
                        .replies = stored.replies}));
  if (!stored.state.own) return;
  const auto rows =
      group_rows::of(spec.id, *stored.state.own, stored.collections, registry.unique_id());
  require(rows);
  registry.declare_rows(*rows);
  for (const declared_collection& x : (*rows)->collections)
    require(registry.add(x.id, path, {x.type, {}, is_served, x.kind}));
  if (!stored.collections.empty()) start_row_sweeper(parent.home());
}

void durable_turns::declare(cell& group, const group_options& spec, bool is_singleton,
                            bool is_topic) {
  using enum receiver::kind;
  durable_registry::of(group.home())
      .declare(spec.id, {.what = is_topic       ? topic
                                 : is_singleton ? singleton
                                                : keyed,
                         .address = cell_ptr{&group},
                         .queue = as_queue(spec.inbox, derived_id(spec.id, ".inbox"), spec.role),
                         .idempotency_ttl = spec.idempotency_ttl});
}

void durable_turns::declare_keys(const cell& group, key_definitions keys) {
  durable_registry::of(group.home()).set_keys(std::string{group.id()}, std::move(keys));
}

dispatch_result durable_turns::end(persister& k, node* x, cell& here) {
  const bool may_be_replayed = k.has_effects() || k.is_turn_refused() || is_one_way_request(*x);
  if (!may_be_replayed || !x->type->counted()) {
    k.end(nullptr);
    return dispatch_result::done;
  }
  here.detach_in_hand();
  k.end(new deferred_event{here.home(), x});
  return dispatch_result::kept;
}

void durable_turns::end_coroutine(persister& k, node* x) {
  if (x && x->type->counted()) return k.end(new deferred_event{k.here().home(), x});
  if (x) destroy(x);
  k.end(nullptr);
}

task<> durable_turns::start_without_hook(persister& k) {
  auto loading = k.load();
  co_await loading;
  if (!k.is_readable()) co_return;
  k.begin(true, persister::trigger::start);
  k.end(nullptr);
}

task<> durable_turns::stop_without_hook(persister& k) {
  if (!k.is_readable()) co_return;
  auto settled = k.flush();
  co_await settled;
}

}  // namespace coppice::detail
