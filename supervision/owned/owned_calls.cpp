// SPDX-License-Identifier: BSD-3-Clause
// How owned children are listed, and the actor behind `supervisor_at(owner)`.
#include <coppice/supervision/owned/owned_children_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

class owned_children::agent_actor
    : public actor<start_child_call, terminate_child, restart_child, delete_child, which_children,
                   which_child, count_children, get_childspec> {
 public:
  explicit agent_actor(owned_children* of) : all_(*of) {}

  result<child_address> on(const start_child_call&) const { return refuse_change(); }
  result<child_address> on(const restart_child&) const { return refuse_change(); }
  result<done> on(const delete_child&) const { return refuse_change(); }
  child_list on(const which_children&) const { return all_.list(); }

  void on(const terminate_child& call, reply_slot<done> slot) const {
    access locked{all_};
    const result<child_index> at = find(call.id, call.child);
    if (!at) {
      const cell* const ended = detail_ref::get(call.child);
      if (ended && ended->parent() == &all_.owner_) return slot.answer(done{});
      return slot.answer(at.error());
    }
    all_.current_->terminations.emplace(*at, std::move(slot));
    all_.stop_at(*at, locked);
  }
  result<child_info> on(const which_child& call) const {
    const access locked{all_};
    const result<child_index> at = find(call.id, call.child);
    if (!at) return at.error();
    return all_.reporter().info(*at, *all_.current_->cells[*at]);
  }
  child_counts on(const count_children&) const {
    const access locked{all_};
    if (!all_.current_) return {};
    const decision& rules = all_.current_->rules;
    child_numbers n = rules.count();
    n.active -= all_.current_->successors;
    if (all_.current_->successors > 0)
      for (child_index c = rules.first(); c != no_child; c = rules.next(c))
        if (all_.is_successor(c))
          --(rules.spec(c).kind == child_kind::supervisor ? n.supervisors : n.workers);
    return {n.specs, n.active, n.supervisors, n.workers};
  }
  result<child_options> on(const get_childspec& call) const {
    const access locked{all_};
    const result<child_index> at = find(call.id, call.child);
    if (!at) return at.error();
    child_options spec = all_.current_->rules.spec(*at);
    spec.id = all_.current_->cells[*at]->id();
    return spec;
  }

 private:
  error refuse_change() const {
    return error{errc::simple_one_for_one,
                 "owned children are started by their parent with spawn_child, and are removed "
                 "when they end",
                 path()};
  }

  /// An id names the successor of a child that is leaving.
  result<child_index> find(std::string_view id, const ref<>& child) const {
    const cell* const wanted = detail_ref::get(child);
    for (const bool leaving : {false, true}) {
      const child_index at = all_.index_of(wanted ? wanted->id() : id, leaving);
      if (at != no_child && (!wanted || all_.current_->cells[at].get() == wanted)) return at;
    }
    return error{errc::not_found,
                 "there is no child '" + (wanted ? wanted->path() : std::string{id}) + '\'',
                 path()};
  }

  owned_children& all_;
};

supervisor_ref owned_children::agent() {
  const access locked{*this};
  return detail_ref::make<supervisor_ref>(current_ ? &running_agent() : nullptr);
}

cell& owned_children::running_agent() {
  cell_ptr& own = current_->agent;
  if (own && own->state() != cell_state::ended) return *own;
  factory<agent_actor, owned_children*> made_by{{this}};
  own = make_cell(owner_.home(), actor_type_of<agent_actor>,
                  {&factory_type_of<agent_actor, owned_children*>, &made_by}, "",
                  {.ends_with_incarnation = true, .is_owned = true}, &owner_, no_child);
  own->start(false, no_child);
  return *own;
}

/// Releases the mutex between batches, so that a long list does not hold up the children.
child_list owned_children::list() {
  constexpr std::size_t rows_per_batch = 256;
  child_list all{strategy::simple_one_for_one, {}, false, {}};
  std::vector<std::pair<child_index, cell*>> order;
  if (const access locked{*this}; current_) {
    const decision& rules = current_->rules;
    order.reserve(rules.size());
    for (child_index c = rules.first(); c != no_child; c = rules.next(c))
      if (!is_successor(c)) order.emplace_back(c, current_->cells[c].get());
    all.failures = reporter().failures();
  }
  all.children.reserve(order.size());
  for (std::size_t from = 0; from < order.size(); from += rows_per_batch) {
    const access locked{*this};
    for (std::size_t i = from; current_ && i < std::min(from + rows_per_batch, order.size()); ++i)
      if (const auto [at, child] = order[i];
          at < current_->cells.size() && current_->cells[at].get() == child)
        all.children.push_back(reporter().info(at, *child));
  }
  return all;
}

cell_ptr owned_children::awaited_child() {
  const access locked{*this, false};
  if (!current_ || current_->rules.up()) return {};
  const decision& rules = current_->rules;
  for (child_index c = rules.first(); c != no_child; c = rules.next(c))
    if (rules.state(c) != child_state::stopped) return current_->cells[c];
  return {};
}

}  // namespace coppice::detail
