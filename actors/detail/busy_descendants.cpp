// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/delegate.hpp>
#include <coppice/actors/detail/workload_private.hpp>

#include <algorithm>

namespace coppice::detail {

busy_descendants::entry& busy_descendants::entry_of(cell& x) {
  const auto [at, is_new] = all_.try_emplace(&x);
  if (is_new || at->second.handled != x.handled()) {
    at->second.handled = x.handled();
    at->second.handled_at = x.now();
  }
  return at->second;
}

/// A loop has only one message waiting.
bool busy_descendants::has_waiting_input(const cell& x, const entry& e) noexcept {
  return x.depth() > (e.is_newest_own ? 1U : 0U);
}

bool busy_descendants::has_input(const cell& x, const entry& e) noexcept {
  return (e.last_input != 0 && x.handled() <= e.input_until) || has_waiting_input(x, e);
}

bool busy_descendants::is_stuck(const cell& x, const entry& e) noexcept {
  const tick limit = has_input(x, e) ? max_input_handler_ms : max_own_handler_ms;
  return e.handled == x.handled() && x.now() >= std::max(e.handled_at + limit, e.replies_due);
}

/// A subtree's actor may never get its turn to start, for example below a parked supervisor.
bool busy_descendants::has_work(const cell& x, bool was_spawned) noexcept {
  const activity now = activity_of(x);
  return was_spawned || x.incarnation() > 0 ? !now.is_empty() : now.has_messages;
}

void busy_descendants::on_spawn(cell& child) {
  const std::lock_guard lock{mutex_};
  if (activity_of(child).is_empty()) return;
  entry& e = entry_of(child);
  e.last_input = ++inputs_;
  e.was_spawned = true;
}

void busy_descendants::update(cell& x) {
  const std::lock_guard lock{mutex_};
  const auto at = all_.find(&x);
  if (has_work(x, at != all_.end() && at->second.was_spawned)) entry_of(x);
  else if (at != all_.end() && at->second.pushes == 0) all_.erase(at);
}

void busy_descendants::begin_push(cell& to, const node& x) {
  const std::lock_guard lock{mutex_};
  entry& e = entry_of(to);
  ++e.pushes;
  // One that only has postponed messages was not in a handler until now.
  if (!activity_of(to).is_busy()) e.handled_at = to.now();
  if (x.type->kind == node_kind::request)
    e.replies_due = std::max(e.replies_due, handler_deadline(static_cast<const request&>(x)));
}

void busy_descendants::end_push(cell& to, bool is_accepted, bool is_own) {
  const std::lock_guard lock{mutex_};
  const auto at = all_.find(&to);
  entry& e = at->second;
  if (is_accepted) e.is_newest_own = is_own;
  if (is_accepted && !is_own) {
    e.last_input = ++inputs_;
    e.input_until = to.handled() + to.depth();
  }
  if (--e.pushes == 0 && !has_work(to, e.was_spawned)) all_.erase(at);
}

/// A descendant that has just finished is still listed, and may have sent to one that was read
/// before it. It therefore counts as active.
void busy_descendants::describe(workload& into) {
  const std::lock_guard lock{mutex_};
  activity& all = into.descendants;
  for (const auto& [x, e] : all_) {
    const activity one = activity_of(*x);
    all.has_postponed = all.has_postponed || one.has_postponed;
    if (e.pushes == 0 && (is_stuck(*x, e) || (one.has_postponed && !one.is_busy()))) continue;
    all.is_active = true;
    if (e.pushes == 0 && !has_input(*x, e)) continue;
    into.has_passed_on = true;
    all.has_messages = has_waiting_input(*x, e);
    if (all.has_messages) return;
  }
}

bool busy_descendants::is_busy(cell& x) {
  const std::lock_guard lock{mutex_};
  const auto at = all_.find(&x);
  return at != all_.end() && activity_of(x).is_busy() && !is_stuck(x, at->second);
}

busy_descendants::selection busy_descendants::with_input_from(std::uint64_t number) {
  const std::lock_guard lock{mutex_};
  selection found{{}, inputs_};
  for (const auto& [x, e] : all_)
    if ((e.last_input >= number || e.pushes > 0) && activity_of(*x).is_busy() && !is_stuck(*x, e))
      found.actors.emplace_back(x);
  // The order of a hash table would make a simulation depend on addresses.
  std::ranges::sort(found.actors, {}, [](const cell_ptr& x) { return x->number(); });
  return found;
}

}  // namespace coppice::detail
