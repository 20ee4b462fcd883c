// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/owned/owned_children_private.hpp>

#include <coppice/actors/detail/busy_wait_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/supervision/feed.hpp>
#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Only each child's own intensity can be reached.
constexpr supervisor_spec owner_spec{.strategy = strategy::simple_one_for_one,
                                     .intensity = {1'000'000, std::chrono::milliseconds{1}},
                                     .per_child = intensity{}};

/// A subtree's cells and its supervisor's address book refer to each other until the book is ended.
void end_subtree_of(const cell& child, const exit_reason& why) {
  if (const supervisor_place* const place = place_of_supervisor(child)) place->book->end_all(why);
}

subtree_news::stage stage_of(report_kind kind, const exit_reason& why) noexcept {
  using enum subtree_news::stage;
  if (kind == report_kind::start_failed) return failed;
  return why.what() == exit_reason::kind::exhausted ? gave_up : settled;
}

/// An operator's call stops a child from another thread than its owner's.
tick mailbox_time(const action& stop, const cell& owner) {
  if (stop.drop_mailbox) return 0;
  return this_worker.running == &owner ? owner.mailbox_time_for(stop.shutdown_ms())
                                       : stop.shutdown_ms() / 2;
}

}  // namespace

owned_children::generation::generation(const supervisor_spec& spec, std::uint64_t chance)
    : rules(spec,
            {[](const void* self, child_index child) {
               return static_cast<const generation*>(self)->cells[child]->path();
             },
             this, true},
            chance) {}

/// The mutex is held for much less time than a thread needs to sleep and wake.
owned_children::access::access(owned_children& to, bool ends_batch) : mutex_(to.mutex_) {
  constexpr int max_pauses = 256;
  for (int pauses = 4; !mutex_.try_lock(); pauses *= 2) {
    if (pauses > max_pauses) {
      mutex_.lock();
      break;
    }
    for (int i = 0; i < pauses; ++i) spin_pause();
  }
  if (to.current_ && to.scope_)
    to.current_->rules.note_changes(to.scope_->followed.load(std::memory_order_relaxed));
  if (!ends_batch || !to.is_batching_.load(std::memory_order_relaxed)) return;
  to.is_batching_.store(false, std::memory_order_relaxed);
  to.apply_batch(to.batched_.take_and_end(), *this);
}

owned_children::access::~access() {
  mutex_.unlock();
  while (applied) destroy(std::exchange(applied, applied->next));
  for (std::stop_source& each : stops) each.request_stop();
}

owned_children::owned_children(cell& owner) : owner_(owner), may_block_(owner.has_own_thread()) {
  batched_.take_and_end();
  if (owner.is_owned()) {
    const owned_children& above = *of(*owner.parent());
    scope_ = above.scope_;
    depth_ = above.depth_.of_child(owner.id());
    return;
  }
  scope_ = scope_of_root(root_above(owner));
  depth_ = owned_depth::of(owner);
}

// ---- the owner's calls --------------------------------------------------------------------------

result<owned_children*> owned_children::for_spawning(cell& owner) {
  if (const char* const kind = owner.restricted_kind())
    return error{errc::invalid, std::string{kind} + " cannot spawn a child", owner.path()};
  if (owner.is_closing())
    return error{errc::stopped, "an actor that is stopping cannot spawn a child", owner.path()};
  if (!owner.find_ownership()) owner.set_ownership(std::make_unique<owned_children>(owner));
  return of(owner);
}

std::string owned_children::next_free_number() {
  for (;;)
    if (std::string id = std::to_string(++last_number_); !has_named_number_ || !find(id)) return id;
}

result<void> owned_children::check_spec(const child_options& spec) const {
  const result<void> valid = validate(spec);
  if (valid) return {};
  // Like a key, an id often comes from a client, which a route then answers with 400.
  const bool is_id_valid = validate(child_options{.id = spec.id}).has_value();
  return error{errc::invalid, cause_of_kind(is_id_valid ? 0 : invalid_request_kind,
                                            valid.error().why()->what, owner_.path())};
}

/// Only the owner adds children, so the checks hold although the cell is made without the mutex.
result<void> owned_children::check_place(const std::string& id, bool is_named) {
  if (is_named && find(id))
    return error{errc::already_started,
                 "child '" + id + "' already exists: use find_child, or stop_child first",
                 owner_.path()};
  if (size.load(std::memory_order_relaxed) >= max_children)
    return error{errc::limit,
                 "cannot spawn a child: an actor has at most " + std::to_string(max_children) +
                     " children; spread them over more parents",
                 owner_.path()};
  return depth_.of_child(id).check(owner_);
}

result<cell_ptr> owned_children::make(const child_options& spec, bool is_named,
                                      const actor_type& type, factory_ref made_by) {
  if (const result<void> allowed = check_place(spec.id, is_named); !allowed) return allowed.error();
  has_named_number_ = has_named_number_ || (is_named && number_in(spec.id) != 0);
  cell_options options = options_for(spec);
  options.is_owned = true;
  cell_ptr made;
  try {
    made = make_cell(owner_.home(), type, made_by, spec.id, options, &owner_, no_child);
  } catch (const bad_result& no_thread) {
    return no_thread.error();
  }
  if (std::exchange(spawning_message, owner_.handled()) != owner_.handled())
    first_of_handler = made->number();
  return made;
}

void owned_children::start(const cell_ptr& made, const child_options& spec, bool is_named) {
  if (busy) busy->on_spawn(*made);
  access locked{*this, false};
  if (!current_) open();
  generation& g = *current_;
  const bool has_predecessor =
      (is_named || has_named_number_) && index_of(spec.id, true) != no_child;
  const child_index at = g.rules.add(spec);
  if (at >= g.cells.size()) g.cells.resize(at + 1);
  g.cells[at] = made;
  g.ids.insert(at, id_index::hash_of(spec.id));
  if (has_predecessor) ++g.successors;
  else g.rules.start_added(at, no_call, g.actions, true);
  apply(locked);
  if (!is_named && last_number_ % spawns_per_batch == 0) next_batch(locked);
}

void owned_children::end_addresses(cell& child, const exit_reason& why) {
  end_subtree_of(child, why);
  child.tell(control::end, why);
}

cell_ptr owned_children::find(std::string_view id) {
  const access locked{*this};
  const child_index at = index_of(id, false);
  return at == no_child ? cell_ptr{} : current_->cells[at];
}

std::vector<cell_ptr> owned_children::of_class(const actor_type& type) {
  const access locked{*this};
  std::vector<cell_ptr> found;
  if (!current_) return found;
  const generation& g = *current_;
  for (child_index c = g.rules.first(); c != no_child; c = g.rules.next(c))
    if (!is_leaving(c) && g.cells[c]->type().is_same_class(type)) found.push_back(g.cells[c]);
  return found;
}

bool owned_children::stop(std::string_view id) {
  access locked{*this};
  const child_index at = index_of(id, false);
  if (at != no_child) stop_at(at, locked);
  return at != no_child;
}

bool owned_children::end_children(bool kills) noexcept {
  access locked{*this};
  generation& g = *current_;
  if (g.rules.size() > 0) {
    g.rules.go_on(now(), g.actions);
    if (kills) g.rules.kill(now(), g.actions);
    else g.rules.stop(exit_reason::shutdown(), now(), g.actions);
    apply(locked);
    if (!g.rules.over()) return false;
  }
  close();
  return true;
}

// ---- the children's calls -----------------------------------------------------------------------

bool owned_children::on_report(cell& child, report_kind kind, exit_reason why) noexcept {
  if (child.index() == no_child) return false;  // the agent, or a successor that has not started
  if (!child.ends_with_incarnation() && place_of_supervisor(child))
    subtree_news::tell_group_of(owner_, child, stage_of(kind, why));
  const bool is_routine = kind == report_kind::started ||
                          (kind == report_kind::ended && child.ends_with_incarnation() &&
                           why.what() == exit_reason::kind::normal);
  if (is_routine && batched_.is_open()) {
    auto* const c = new control_node{control::report};
    c->report = kind;
    c->incarnation = child.incarnation();
    c->from = cell_ptr{&child};
    c->reason = why;
    if (batched_.push(c)) return false;
    destroy(c);
  }
  access locked{*this};
  apply_report(child, kind, child.incarnation(), std::move(why), locked);
  return locked.is_reporter_removed;
}

void owned_children::on_wake(tick now) noexcept {
  if (const tick due = wake_at_.load(std::memory_order_relaxed);
      (due == 0 || due > now) && !is_batching_.load(std::memory_order_relaxed))
    return;
  access locked{*this};
  if (!current_ || wake_at_.load(std::memory_order_relaxed) > now) return;
  wake_at_.store(0, std::memory_order_relaxed);
  generation& g = *current_;
  const std::chrono::milliseconds time = this->now();
  while (auto due = g.deadlines.take_due(time, g.rules, g.cells)) {
    // An owner can spawn children faster than the workers start them, which is not their fault.
    if (due->which == deadline_kind::start &&
        g.cells[due->child]->incarnation() < due->incarnation) {
      due->at = time + g.rules.spec(due->child).start_deadline;
      g.deadlines.add(*due, g.rules, g.cells);
    } else {
      g.rules.deadline(due->child, due->incarnation, due->which, time, g.actions);
    }
  }
  apply(locked);
}

// ---- under the mutex ----------------------------------------------------------------------------

void owned_children::open() {
  current_ = std::make_unique<generation>(
      owner_spec, (scope_ ? scope_->chance : 0) ^ owner_.number() << 20U ^ owner_.incarnation());
  generation& g = *current_;
  g.rules.leave_escalation_to_caller();
  g.rules.note_changes(scope_ && scope_->followed.load(std::memory_order_relaxed));
  g.rules.begin(now(), g.actions);
  g.actions.clear();
  is_open.store(true, std::memory_order_relaxed);
}

/// The remaining children have no incarnation: they were waiting for a start.
void owned_children::close() {
  const generation& g = *current_;
  for (child_index c = g.rules.first(); c != no_child; c = g.rules.next(c)) {
    reporter().report_removal(*g.cells[c]);
    end_addresses(*g.cells[c], exit_reason::shutdown());
  }
  for (auto& [child, caller] : current_->terminations) caller.answer(done{});
  if (g.agent) g.agent->tell(control::end, exit_reason::shutdown());
  wake_at_.store(0, std::memory_order_relaxed);
  owner_.home().clock.cancel(wake_);
  current_.reset();
  last_number_ = 0;
  has_named_number_ = false;
  size.store(0, std::memory_order_relaxed);
  is_open.store(false, std::memory_order_relaxed);
}

child_index owned_children::index_of(std::string_view id, bool leaving) const {
  if (!current_) return no_child;
  const std::uint32_t at = current_->ids.find(id_index::hash_of(id), [&](child_index c) {
    return current_->cells[c]->id() == id && is_leaving(c) == leaving;
  });
  return at == id_index::none ? no_child : at;
}

/// Whether the child will never handle another message. Its id is free then.
bool owned_children::is_leaving(child_index child) const {
  const generation& g = *current_;
  return (child < g.was_stopped.size() && g.was_stopped[child]) || g.cells[child]->is_leaving();
}

bool owned_children::is_successor(child_index child) const {
  return current_->rules.view(child).incarnation == 0;
}

void owned_children::stop_at(child_index child, access& locked) {
  generation& g = *current_;
  if (!g.rules.up()) return;  // all children are being stopped
  if (child >= g.was_stopped.size()) g.was_stopped.resize(child + 1);
  g.was_stopped[child] = true;
  if (is_successor(child)) g.rules.delete_child(child, no_call, g.actions);
  else g.rules.terminate_child(child, no_call, g.actions);
  apply(locked);
}

void owned_children::apply_report(cell& child, report_kind kind, std::uint32_t incarnation,
                                  exit_reason&& why, access& locked) {
  const child_index at = child.index();
  locked.is_reporter_removed = false;
  if (!current_ || at >= current_->cells.size() || current_->cells[at].get() != &child) return;
  locked.reporter = &child;
  pass_report(current_->rules, kind, at, &child, incarnation, std::move(why), now(),
              current_->actions);
  apply(locked);
  locked.reporter = nullptr;
}

void owned_children::apply_batch(node* first, access& locked) {
  locked.applied = first;
  for (node* x = first; x; x = x->next) {
    auto& c = *static_cast<control_node*>(x);
    apply_report(*c.from, c.report, c.incarnation, std::move(c.reason), locked);
  }
}

/// Reports are batched only while no caller and no successor waits for one.
void owned_children::next_batch(access& locked) {
  if (is_batching_.load(std::memory_order_relaxed)) return apply_batch(batched_.take(), locked);
  if (may_block_ || current_->successors > 0 || !current_->terminations.empty()) return;
  is_batching_.store(true, std::memory_order_relaxed);
  batched_.reopen();
  owner_.tell(control::wake);  // which ends the batch once the handler returns or suspends
}

void owned_children::apply(access& locked) {
  generation& g = *current_;
  // NOLINTNEXTLINE(modernize-loop-convert): an action may append further ones
  for (std::size_t i = 0; i < g.actions.size(); ++i) {
    tell_changes();
    action next = std::move(g.actions[i]);
    carry_out(next, locked);
  }
  tell_changes();
  g.actions.clear();
  size.store(g.rules.size(), std::memory_order_relaxed);
  watch_deadlines();
}

void owned_children::carry_out(action& a, access& locked) {
  generation& g = *current_;
  if (a.what == action::kind::rest) return owner_.go_on_later();  // only in `end_children`
  if (a.what == action::kind::exit && locked.reporter) owner_.tell(control::report);
  if (a.child == no_child) return;
  cell& child = *g.cells[a.child];
  if (a.which != deadline_kind::none)
    g.deadlines.add({now() + a.after, a.child, a.incarnation, a.which}, g.rules, g.cells);
  switch (a.what) {
    case action::kind::start: child.start(a.drop_mailbox, a.child); break;
    case action::kind::stop:
    case action::kind::kill:
      if (std::stop_source source =
              child.post_end(a.what == action::kind::stop ? control::stop : control::kill,
                             std::move(a.reason), !a.late, mailbox_time(a, owner_));
          source.stop_possible())
        locked.stops.push_back(std::move(source));
      break;
    case action::kind::remove: remove(a, locked); break;
    case action::kind::retry_later:
      if (a.which == deadline_kind::none) g.rules.retry(a.child, a.incarnation, now(), g.actions);
      else reporter().report_pause(a, child);
      break;
    case action::kind::park: child.tell(control::park); break;
    case action::kind::runs_again:
      if (scope_) scope_->misses_no_more(&child, true);
      break;
    case action::kind::report:
      reporter().report(a, &child);
      if (a.about == report_context::shutdown) escalate(a.reason);
      break;
    case action::kind::stuck: reporter().report_stuck(child); break;
    default: break;
  }
}

void owned_children::remove(const action& a, access& locked) {
  generation& g = *current_;
  const cell_ptr child = std::move(g.cells[a.child]);
  g.ids.erase(a.child, id_index::hash_of(child->id()));
  if (a.child < g.was_stopped.size()) g.was_stopped[a.child] = false;
  end_subtree_of(*child, a.reason);
  if (child.get() == locked.reporter) locked.is_reporter_removed = true;
  else child->tell(control::end, a.reason);
  while (auto waiting = g.terminations.extract(a.child)) waiting.mapped().answer(done{});
  if (a.incarnation == 0) {
    --g.successors;  // it was never listed
    return;
  }
  reporter().report_removal(*child);
  if (g.successors == 0 || !g.rules.up()) return;
  if (const child_index next = index_of(child->id(), false); next != no_child) {
    --g.successors;
    g.rules.start_added(next, no_call, g.actions, true);
  }
}

void owned_children::escalate(const exit_reason& why) {
  auto* const c = new control_node{control::escalate};
  c->incarnation = owner_.incarnation();
  c->reason = why;
  if (!owner_.push_system(c)) destroy(c);
}

void owned_children::tell_changes() {
  decision& rules = current_->rules;
  if (rules.changed.empty()) return;
  const std::string path = owner_.path();
  for (const child_index child : rules.changed)
    if (rules.state(child) != child_state::removed && !is_successor(child))
      scope_->tell({0, path, reporter().info(child, *current_->cells[child])});
  rules.changed.clear();
}

/// An owner with its own thread may block, so the agent keeps the time for it.
void owned_children::watch_deadlines() {
  if (current_->deadlines.empty()) return;
  const tick first = std::max<tick>(current_->deadlines.first(), 1);
  if (const tick due = wake_at_.load(std::memory_order_relaxed); due != 0 && due <= first) return;
  wake_at_.store(first, std::memory_order_relaxed);
  owner_.home().clock.arm(wake_, this_worker.shard, first, may_block_ ? &running_agent() : &owner_);
}

}  // namespace coppice::detail
