// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/memory/in_memory_groups_private.hpp>

#include <coppice/runtime/durable/memory/checkpoints_private.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/options.hpp>

#include <utility>

namespace coppice::detail {

namespace {

void declare_memory_group(cell& group, const group_options& spec, const memory_class& of,
                          bool is_singleton) {
  durable_registry& registry = durable_registry::of(group.home());
  const state_type type = of.type();
  registry.declare_in_memory(group, *type.own, spec.checkpoint.count() != 0);
  if (spec.checkpoint.count() == 0) return;
  if (!registry.open_store) throw bad_result{no_store_for_checkpoints(group)};
  registry.open_store();
  const result<void> added = registry.add(spec.id, group.path(),
                                          {.state = type,
                                           .is_served = context_of(group).has_role(spec.role),
                                           .keys = is_singleton ? key_definitions{} : of.keys()});
  if (!added) throw bad_result{error{errc::invalid, added.error().why()->what, group.path()}};
  registry.declare_rows(group_rows::of(spec.id, *type.own, {}, registry.unique_id()).value());
}

std::unique_ptr<memory_states> open_memory_group(memory_setup setup) {
  if (setup.checkpoint_ms == 0) return std::make_unique<packed_states>(std::move(setup));
  return std::make_unique<checkpointed_states>(std::move(setup));
}

}  // namespace

void serve_in_memory_groups(core& home) {
  context_of(home).declare_in_memory = &declare_memory_group;
  context_of(home).open_memory_states = &open_memory_group;
}

}  // namespace coppice::detail
