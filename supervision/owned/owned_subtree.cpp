// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/detail/owned_subtree.hpp>

#include <coppice/supervision/children.hpp>
#include <coppice/supervision/owned/owned_children_private.hpp>
#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <memory>
#include <string>

namespace coppice::detail {

namespace {

/// The subtree reports to the observer and the followers of its parent's tree, if there is one.
std::shared_ptr<supervision_scope> scope_for_subtree(const cell& parent) {
  const supervisor_place* const root = place_of_supervisor(root_above(parent));
  return root ? root->scope : std::make_shared<supervision_scope>(nullptr);
}

}  // namespace

const node_type subtree_news::type_record{&discard, nullptr, node_kind::control};

result<void> owned_subtree::spawn(cell& parent, std::string_view id,
                                  const children::builder& build) {
  const result<owned_children*> siblings = owned_children::for_spawning(parent);
  if (!siblings) return siblings.error();
  owned_children& all = **siblings;
  const child_options spec = as_supervisor({.id = std::string{id}, .restart = restart::permanent});
  if (const result<void> valid = all.check_spec(spec); !valid) return valid.error();
  if (!build)
    return error{
        errc::invalid,
        "the builder of '" + spec.id + "' is an empty function: give it one that adds its children",
        parent.path()};

  const supervisor_place place{scope_for_subtree(parent), std::make_shared<address_book>()};
  place.book->as_built = std::make_unique<blueprint>();
  factory<supervisor, supervisor_place, children::builder> made_by{{place, children::builder{}}};
  const result<cell_ptr> top =
      all.make(spec, true, actor_type_of<supervisor>,
               {&factory_type_of<supervisor, supervisor_place, children::builder>, &made_by});
  if (!top) return top.error();
  try {
    children tree{place.scope, *place.book, **top, __builtin_dwarf_cfa()};
    build(tree);
    tree.end_subtree();
  } catch (...) {
    owned_children::end_addresses(**top, exit_reason::shutdown("the subtree's builder threw"));
    throw;
  }
  // The builder may have spawned other children of the parent.
  result<void> has_place = all.check_place(spec.id, true);
  if (has_place && parent.state() == cell_state::starting)
    subtree_news::tell_group_of(parent, **top, subtree_news::stage::awaited);
  if (has_place) all.start(*top, spec, true);
  else owned_children::end_addresses(**top, exit_reason::shutdown());
  return has_place;
}

void refuse_in_subtree(const cell& where, std::string_view kind, std::string_view id) {
  for (const cell* x = &where; x; x = x->parent())
    if (x->is_owned() && place_of_supervisor(*x))
      throw bad_result{error{errc::invalid,
                             std::string{kind} + " \"" + std::string{id} +
                                 "\": it must exist on every node, so it cannot be part of " +
                                 x->path() +
                                 ", which is from spawn_subtree: add it in the node's builder, and "
                                 "pass its ref to the subtree's parent",
                             where.path()}};
}

}  // namespace coppice::detail
