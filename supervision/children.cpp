// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/children.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/group_declarations_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/modes/mode_watcher_private.hpp>
#include <coppice/supervision/owned/owned_depth_private.hpp>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>
#include <utility>

namespace coppice {

using std::chrono::milliseconds;

namespace detail {

// ---- addresses --------------------------------------------------------------------------------

std::uint64_t number_in(std::string_view id) noexcept {
  std::uint64_t number = 0;
  const char* last = id.data() + id.size();
  const auto read = std::from_chars(id.data(), last, number);
  const bool whole = read.ec == std::errc{} && read.ptr == last && id.front() != '0';
  return whole ? number : 0;
}

address_book::address_book() = default;
address_book::~address_book() = default;

std::uint32_t address_book::hash(std::string_view id) const noexcept {
  return dynamic ? static_cast<std::uint32_t>(number_in(id)) : id_index::hash_of(id);
}

/// Ends an address and all below it. What the blueprint makes again keeps the blueprints in it.
void address_book::end_entry(const entry& e, const exit_reason& why) const {
  if (!e.below) {
    // It is no supervisor.
  } else if (as_built && as_built->books.contains(e.below.get())) {
    e.below->end_cells(why);
  } else {
    e.below->end_all(why);
  }
  if (e.cell->state() != cell_state::ended) e.cell->tell(control::end, why);
}

void address_book::put(std::uint32_t index, entry e) {
  if (index >= cells.size()) cells.resize(index + 1);
  cells[index] = std::move(e.cell);
  const std::uint32_t hashed = hash(cells[index]->id());
  ids.insert(index, hashed);
  if (dynamic) {
    hashes.resize(cells.size());
    hashes[index] = hashed;
  }
  if (e.below) below[index] = std::move(e.below);
}

address_book::entry* address_book::former(std::string_view id) {
  if (formers.empty()) return nullptr;
  const auto found = formers.find(std::string{id});
  return found == formers.end() ? nullptr : &found->second;
}

void address_book::turn_the_page() {
  for (std::uint32_t i = 0; i < cells.size(); ++i) {
    if (!cells[i]) continue;
    const auto books = below.extract(i);
    entry& former = formers[std::string{cells[i]->id()}];
    // A builder that has thrown had put another child in its place.
    if (former.cell) end_entry(former, exit_reason::shutdown("another child has its id"));
    former = {std::move(cells[i]), books.empty() ? nullptr : books.mapped()};
  }
  cells.clear();
  hashes.clear();
  built.clear();
  ids = {};
}

void address_book::tell(std::uint32_t index, control what, bool itself) {
  cell* x = at(index);
  if (!x) return;
  if (const auto under = below.find(index); under != below.end()) under->second->tell_all(what);
  if (itself) x->tell(what);
}

void address_book::tell_all(control what) {
  for (std::uint32_t i = 0; i < cells.size(); ++i) tell(i, what);
  // Those that a builder which has thrown had not come to.
  for (const auto& [id, each] : formers) {
    if (each.below) each.below->tell_all(what);
    each.cell->tell(what);
  }
}

void address_book::end(std::uint32_t index, const exit_reason& why) {
  if (!at(index)) return;
  ids.erase(index, dynamic ? hashes[index] : hash(cells[index]->id()));
  if (index < built.size()) built[index] = false;
  shared books;
  if (const auto under = below.find(index); under != below.end()) {
    books = std::move(under->second);
    below.erase(under);
  }
  end_entry({std::exchange(cells[index], {}), std::move(books)}, why);
}

void address_book::forget_blueprint() {
  const auto old = std::move(as_built);
  if (!old) return;
  for (std::size_t i = 0; i < old->children.size(); ++i) {
    const auto& [spec, cell, books] = old->children[i];
    const entry* before = former(spec.id);
    const bool is_there =
        (i < cells.size() && cells[i] == cell) || (before && before->cell == cell);
    if (books && !is_there) books->end_all(exit_reason::shutdown());
  }
}

void address_book::end_former(const exit_reason& why) {
  for (const auto& [id, each] : std::exchange(formers, {})) end_entry(each, why);
}

void address_book::end_all(const exit_reason& why) {
  const auto no_more = std::move(as_built);
  end_cells(why);
  if (!no_more) return;
  for (const blueprint::child& each : no_more->children)
    if (each.below) each.below->end_all(why);
}

void address_book::end_cells(const exit_reason& why) {
  end_former(why);
  ids = {};
  for (std::size_t i = cells.size(); i-- > 0;) {
    if (!cells[i]) continue;
    const auto books = below.extract(static_cast<std::uint32_t>(i));
    end_entry({std::move(cells[i]), books.empty() ? nullptr : books.mapped()}, why);
  }
  cells.clear();
  hashes.clear();
  built.clear();
}

cell_options options_for(const child_options& spec) noexcept {
  cell_options options;
  options.capacity = spec.capacity;
  options.mailbox_bytes = spec.mailbox_bytes;
  options.policy = spec.overflow;
  options.reject_while_restarting = spec.reject_while_restarting;
  options.own_thread = spec.own_thread;
  options.ends_with_incarnation = spec.restart == restart::temporary;
  if (spec.shutdown.what() == shutdown::kind::within)
    options.shutdown_ms = static_cast<std::uint32_t>(spec.shutdown.deadline().count());
  return options;
}

cell_ptr make_child(cell& parent, const actor_type& type, factory_ref made_by,
                    const child_options& spec, std::string_view id, std::uint32_t index,
                    bool made_once, milliseconds max_wait) {
  if (nearest_owner(parent)) owned_depth::of(parent).of_child(id).check(parent).value();
  cell_options options = options_for(spec);
  options.max_wait_ms = static_cast<std::uint32_t>(max_wait.count());
  options.keeps_arguments = !made_once;
  return make_cell(parent.home(), type, made_by, id, options, &parent, index);
}

child_options as_supervisor(child_options spec) {
  spec.kind = child_kind::supervisor;
  if (spec.shutdown == child_options{}.shutdown) spec.shutdown = infinity;
  if (spec.start_deadline == child_options{}.start_deadline)
    spec.start_deadline = std::chrono::hours{24};
  return spec;
}

}  // namespace detail

// ---- the builder ------------------------------------------------------------------------------

children::children(std::shared_ptr<detail::supervision_scope> scope, detail::address_book& book,
                   detail::cell& parent, const void* outermost)
    : scope_(std::move(scope)), book_(book), parent_(parent), outermost_(outermost) {}

/// The address of this id from before a restart, if the child that is added may take it over.
detail::address_book::entry* children::former(std::string_view id, const detail::actor_type& type,
                                              const detail::factory_type& made_by) const {
  detail::address_book::entry* before = book_.former(id);
  if (!before) return nullptr;
  const detail::cell& x = *before->cell;
  // A temporary child's address has ended with it.
  const bool over = x.ends_with_incarnation() && x.incarnation() > 0;
  return !over && &x.type() == &type && &x.made_by() == &made_by ? before : nullptr;
}

detail::cell* children::add_cell(const detail::actor_type& type, detail::factory_ref made_by,
                                 const child_options& spec,
                                 const std::shared_ptr<detail::address_book>& below) {
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  if (book_.find(spec.id) != detail::id_index::none)
    throw bad_result{error{errc::invalid,
                           "two children have the id '" + spec.id +
                               "'; ids are unique among "
                               "siblings",
                           parent_.path()}};
  if (type.name.starts_with("coppice::registry<"))
    detail::refuse_in_subtree(parent_, "registry", spec.id);
  // An owned subtree runs on some nodes only, and all nodes of a build must describe it alike.
  if (!detail::nearest_owner(parent_)) detail::context_of(parent_).note_child(type);
  const auto index = static_cast<std::uint32_t>(book_.cells.size());
  detail::address_book::entry made;
  if (detail::address_book::entry* before = former(spec.id, type, *made_by.type)) {
    detail::cell& x = *before->cell;
    if (made_by.object != x.arguments()) detail::replace_factory(x, made_by.object);
    made.cell = std::move(before->cell);
    book_.formers.erase(spec.id);
  } else {
    made.cell = detail::make_child(parent_, type, made_by, spec, spec.id, index, !book_.as_built,
                                   book_.max_wait);
  }
  made.below = below;
  detail::cell* x = made.cell.get();
  book_.put(index, std::move(made));
  book_.built.push_back(true);
  specs_.push_back(spec);
  return x;
}

/// The addresses below the supervisor that is added: those from before a restart, unless its own
/// is another.
std::shared_ptr<detail::address_book> children::book_below(
    std::string_view id, const detail::actor_type& type,
    const detail::factory_type& made_by) const {
  const auto* before = former(id, type, made_by);
  if (!before || !before->below) return std::make_shared<detail::address_book>();
  before->below->forget_blueprint();
  return before->below;
}

detail::cell* children::add_supervisor(child_options spec, builder build) {
  constexpr const detail::actor_type& type = detail::actor_type_of<supervisor>;
  constexpr const detail::factory_type& made_by =
      detail::factory_type_of<supervisor, detail::supervisor_place, builder>;
  const auto below = book_below(spec.id, type, made_by);
  below->is_from_builders = book_.is_from_builders || !parent_.parent();
  detail::factory<supervisor, detail::supervisor_place, builder> factory{
      {detail::supervisor_place{scope_, below, false, nullptr}, std::move(build)}};
  return add_cell(type, {&made_by, &factory}, detail::as_supervisor(std::move(spec)), below);
}

/// None if this node has not the group's role.
std::uint32_t children::copies_here(const group_options& spec) const {
  return detail::context_of(parent_).has_role(spec.role) ? spec.replicas : 0;
}

/// The copies' mailboxes are the bound: what is in the group's own is passed on at once.
detail::cell* children::add_group(const detail::actor_type& type, const group_options& spec,
                                  builder build, detail::replica_maker make_extra) {
  detail::refuse_in_subtree(parent_, "group", spec.id);
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  refuse_checkpoint(spec);
  if (spec.max_replicas > spec.replicas && spec.max_in_flight == 0)
    throw bad_result{
        error{errc::invalid, "group \"" + spec.id +
                                 "\": a pool grows while requests wait for a free replica, so "
                                 "`max_replicas` requires `max_in_flight`: "
                                 "set it, as in .max_in_flight = 1"}};
  if (spec.rank != 0)
    throw bad_result{error{errc::invalid,
                           "group \"" + spec.id + "\": `rank` is " + std::to_string(spec.rank) +
                               ", but only singletons and keyed groups have ranks: remove it, and "
                               "use `role` to choose the nodes of these replicas",
                           parent_.path()}};
  using made_of =
      detail::factory<detail::group, detail::supervisor_place, builder, detail::pool_setup>;
  constexpr const detail::factory_type& made_by =
      detail::factory_type_of<detail::group, detail::supervisor_place, builder, detail::pool_setup>;
  const auto below = book_below(spec.id, type, made_by);
  // Without `max_in_flight`, requests wait in the replicas' mailboxes.
  below->max_wait = spec.max_in_flight == 0 ? spec.max_wait : milliseconds{0};
  detail::pool_setup options{spec, std::move(make_extra)};
  options.spec.replicas = copies_here(spec);
  options.spec.max_replicas =
      options.spec.replicas > 0 ? std::max(spec.replicas, spec.max_replicas) : 0;
  made_of factory{{detail::supervisor_place{scope_, below, false, nullptr}, std::move(build),
                   std::move(options)}};
  const child_options own{.id = spec.id,
                          .capacity = detail::lane::max_capacity,
                          .mailbox_bytes = spec.child.mailbox_bytes};
  return declare_group(add_cell(type, {&made_by, &factory}, detail::as_supervisor(own), below),
                       spec, false);
}

/// The group's address book lasts as long as its address, and as a blueprint that can add it again.
detail::cell* children::declare_group(detail::cell* group, const group_options& spec,
                                      bool is_singleton) {
  detail::node_context& context = detail::context_of(parent_);
  context.get_or_create(context.declarations)
      .add({group->path(), spec.role, is_singleton, parent_.parent() && !book_.is_from_builders},
           book_.below.at(static_cast<std::uint32_t>(book_.cells.size() - 1)));
  return group;
}

detail::cell* children::add_guard(const detail::actor_type& type, const guard_options& spec,
                                  const ref<>& to, detail::reply_check is_failure) {
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  if (!to)
    throw bad_result{
        error{errc::invalid,
              "guard \"" + spec.id + "\": the ref is empty: pass the ref of the target actor",
              parent_.path()}};
  detail::factory<detail::guard, ref<>, guard_options, detail::reply_check> factory{
      {to, spec, std::move(is_failure)}};
  // What is in its mailbox is passed on at once; the target's is the bound.
  const child_options own{.id = spec.id, .capacity = detail::lane::max_capacity};
  return add_cell(
      type,
      {&detail::factory_type_of<detail::guard, ref<>, guard_options, detail::reply_check>,
       &factory},
      own, nullptr);
}

detail::mode_flag children::mode(const mode_spec& spec) {
  detail::refuse_in_subtree(parent_, "mode", spec.id);
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  std::shared_ptr<detail::mode_state> state =
      detail::mode_registry::of(parent_.home()).declare(spec.id, parent_.path());
  add<detail::mode_watcher>(spec.id, spec, state);
  return detail::mode_flag{std::move(state)};
}

supervisor_ref children::supervise(child_options spec, builder build) {
  if (!build) refuse_empty(spec.id);
  if (auto* const nested = detail::context_of(parent_).nested_builders)
    nested->push_back({parent_.path() + '/' + spec.id, build});
  return detail_ref::make<supervisor_ref>(add_supervisor(std::move(spec), std::move(build)));
}

supervisor_ref children::supervise(std::string_view id, builder build) {
  child_options spec;
  spec.id = id;
  return supervise(std::move(spec), std::move(build));
}

detail::supervisor_place children::dynamic_place(const dynamic_options& spec,
                                                 const detail::actor_type& type,
                                                 const detail::factory_type& made_by) const {
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  return {scope_, book_below(spec.own.id, type, made_by), false,
          std::make_shared<const dynamic_options>(spec)};
}

/// The actors' mailboxes are the bound: what is in the group's own is passed on at once.
dynamic_options children::keyed_spec(const group_options& spec) const {
  detail::refuse_in_subtree(parent_, "group", spec.id);
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  if (spec.replicas != 1 || spec.max_in_flight != 0 || spec.max_replicas != 0)
    throw bad_result{error{errc::invalid, "group \"" + spec.id +
                                              "\": a keyed group has one actor for each key; "
                                              "`max_replicas`, `replicas` and "
                                              "`max_in_flight` are for replicas"}};
  if (spec.child.own_thread && spec.capacity > 1)
    throw bad_result{error{
        errc::invalid,
        "group \"" + spec.id + "\": a keyed group's actors cannot have threads of their own"}};
  return {.own = {.id = spec.id,
                  .capacity = detail::lane::max_capacity,
                  .mailbox_bytes = spec.child.mailbox_bytes},
          .child = detail::copy_spec(spec, 1)};
}

detail::keyed_setup children::prepare_keyed(const detail::actor_type& type,
                                            const detail::factory_type& made_by,
                                            const group_options& spec, std::uint32_t always,
                                            bool alone, bool is_queue) const {
  const dynamic_options of = keyed_spec(spec);
  detail::supervisor_place place = dynamic_place(of, type, made_by);
  place.named = true;
  place.book->max_wait = spec.max_wait;
  return {std::move(place),
          dynamic_builder(of),
          {spec.capacity, spec.passivate_after, copies_here(spec) > 0, always, alone, is_queue,
           spec.rank, spec.checkpoint}};
}

detail::cell* children::add_keyed_cell(const detail::actor_type& type, detail::factory_ref made_by,
                                       const group_options& spec, const detail::keyed_setup& setup,
                                       const detail::memory_class* memory) {
  if (!memory) refuse_checkpoint(spec);
  const child_options own = detail::as_supervisor(keyed_spec(spec).own);
  detail::cell* const group = add_cell(type, made_by, own, setup.place.book);
  if (memory) detail::declare_in_memory(*group, spec, *memory, setup.limits.alone);
  return declare_group(group, spec, setup.limits.alone);
}

void children::refuse_checkpoint(const group_options& spec) const {
  if (spec.checkpoint.count() != 0)
    throw bad_result{error{errc::invalid,
                           "group \"" + spec.id +
                               "\": only `coppice::in_memory` actors have checkpoints: derive its "
                               "class from that, or remove `checkpoint`",
                           parent_.path()}};
}

void children::check_names(const group_options& spec,
                           std::span<const event_type* const> events) const {
  if (detail::context_of(parent_).nodes <= 1) return;
  for (const event_type* event : events)
    if (!event->wire)
      throw bad_result{error{errc::invalid, "group \"" + spec.id +
                                                "\": its actors are spread over the nodes, and " +
                                                detail::unnamed(*event)}};
}

children::builder children::dynamic_builder(const dynamic_options& spec) {
  return [of = spec.supervisor](children& all) {
    all.spec() = of;
    all.spec().strategy = strategy::simple_one_for_one;
  };
}

// ---- subtrees: built at once, and again without their builder -----------------------------------

children children::begin_subtree(child_options spec) {
  detail::cell* x = add_supervisor(std::move(spec), {});
  detail::address_book& below = *book_.below.at(static_cast<std::uint32_t>(book_.cells.size() - 1));
  below.turn_the_page();
  below.as_built = std::make_unique<detail::blueprint>();
  return children{scope_, below, *x, outermost_};
}

void children::end_subtree() {
  detail::blueprint& built = *book_.as_built;
  built.complete = true;
  built.spec = spec_;
  built.ignored = ignored_;
  if (ignored_) return;
  built.children.reserve(specs_.size());
  for (std::uint32_t i = 0; i < specs_.size(); ++i) {
    const auto under = book_.below.find(i);
    built.children.push_back({std::move(specs_[i]), book_.cells[i],
                              under == book_.below.end() ? nullptr : under->second});
    if (under != book_.below.end()) built.books.insert(under->second.get());
  }
}

void children::repeat(detail::blueprint& built) {
  if (!built.complete)
    throw bad_result{error{errc::invalid, "the builder of this subtree threw an exception"}};
  spec_ = built.spec;
  ignored_ = built.ignored;
  for (detail::blueprint::child& each : built.children) {
    const detail::cell& x = *each.cell;
    // An address that has ended needs its arguments no more: they are moved into the next one.
    void* const arguments = const_cast<void*>(x.arguments());
    each.cell =
        detail::cell_ptr{add_cell(x.type(), {&x.made_by(), arguments}, each.spec, each.below)};
  }
}

// ---- builders that cannot work ------------------------------------------------------------------

void children::refuse_empty(std::string_view id) const {
  throw bad_result{error{errc::invalid,
                         "the builder of '" + std::string{id} +
                             "' is an empty function: give it one that adds its children",
                         parent_.path()}};
}

void children::refuse_if_it_dangles(std::string_view id, const void* captures,
                                    std::size_t size) const {
  const auto number = [](const void* place) { return reinterpret_cast<std::uintptr_t>(place); };
  const std::uintptr_t here = number(__builtin_frame_address(0));  // stacks grow downwards
  for (std::size_t i = 0; i + sizeof here <= size; i += sizeof here) {
    std::uintptr_t captured = 0;
    std::memcpy(&captured, static_cast<const std::byte*>(captures) + i, sizeof captured);
    if (captured > here && captured < number(outermost_))
      throw bad_result{error{
          errc::invalid,
          "the builder of '" + std::string{id} +
              "' captures a local variable by reference, and runs after the enclosing function has "
              "returned: capture by value, or add it with children::subtree, which runs it at once",
          parent_.path()}};
  }
}

}  // namespace coppice
