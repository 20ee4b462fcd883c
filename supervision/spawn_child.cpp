// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/spawn_child.hpp>

#include <coppice/supervision/owned/owned_children_private.hpp>

#include <algorithm>

namespace coppice {

namespace detail {

result<cell_ptr> spawn_owned(cell& parent, const spawn_child_options& options,
                             const actor_type& type, factory_ref made_by) {
  const result<owned_children*> siblings = owned_children::for_spawning(parent);
  if (!siblings) return siblings.error();
  owned_children& all = **siblings;
  child_options spec{.id = options.id ? *options.id : all.next_free_number(),
                     .restart = options.restart,
                     .shutdown = options.shutdown,
                     .start_deadline = options.start_deadline,
                     .capacity = options.capacity,
                     .overflow = options.overflow,
                     .own_thread = options.own_thread,
                     .mailbox_bytes = options.mailbox_bytes,
                     .backoff = options.backoff,
                     .park = options.park};
  if (const result<void> valid = all.check_spec(spec); !valid) return valid.error();
  result<cell_ptr> made = all.make(spec, options.id.has_value(), type, made_by);
  if (made) all.start(*made, spec, options.id.has_value());
  return made;
}

cell_ptr find_owned(const cell& parent, std::string_view id, const actor_type& type) {
  owned_children* const all = owned_children::of(parent);
  cell_ptr found = all ? all->find(id) : cell_ptr{};
  if (found && !found->type().is_same_class(type))
    throw bad_result{error{
        errc::invalid,
        "the child is a " + std::string{found->type().name} + ", not a " + std::string{type.name},
        found->path()}};
  return found;
}

std::vector<cell_ptr> all_owned(const cell& parent, const actor_type& type) {
  owned_children* const all = owned_children::of(parent);
  if (!all) return {};
  std::vector<cell_ptr> found = all->of_class(type);
  std::sort(found.begin(), found.end(),
            [](const cell_ptr& a, const cell_ptr& b) { return a->id() < b->id(); });
  return found;
}

}  // namespace detail

bool stop_child(actor_base& parent, std::string_view id) {
  detail::owned_children* const all = detail::owned_children::of(detail::cell_of::get(parent));
  return all && all->stop(id);
}

}  // namespace coppice
