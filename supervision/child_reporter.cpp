// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/child_reporter_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/feed.hpp>
#include <coppice/supervision/owned/owned_children_private.hpp>
#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

void record_outcome(const action& a, const cell& child, const child_options& spec) {
  failure_account& account = *child.home().failures;
  if (a.about == report_context::progress) {
    account.on_started(child);
  } else if (a.about == report_context::start_error) {
    const cause_ptr& why = a.reason.why();
    account.record({failure_type::start, child, why ? "" : name(a.reason.what()), why});
    // Such a child starts only once, so no streak of failed starts would expose a bad build.
    if (child.is_owned() && spec.restart == restart::temporary)
      account.record({failure_type::crash, child, name(a.reason.what()), why});
  } else if (a.about == report_context::child_terminated && !a.reason.clean()) {
    if (spec.restart != restart::temporary) account.count_restart();
    if (!is_own_crash(a.reason, child.path(), a.incarnation))
      account.record({failure_type::crash, child, name(a.reason.what()), a.reason.why()});
  }
}

/// A supervisor starts without a child that has a backoff, so its own report hides that failure.
/// With `park`, the program has declared that it can run without the child.
void tell_singleton_above(const cell& child, subtree_news::stage reached) {
  if (!child.parent() || !place_of_supervisor(*child.parent())) return;
  if (cell* const owner = nearest_owner(child))
    subtree_news::tell_group_of(topmost_owner(*owner), child, reached);
}

}  // namespace

child_info child_reporter::info(child_index index, cell& child) const {
  using std::chrono::milliseconds;
  const child_view v = rules.view(index);
  const milliseconds now{parent.now()};
  child_info row;
  row.id = child.id();
  // The `kind` in its spec only affects the counts.
  const bool supervises = child.type().child_report;
  row.kind = supervises ? child_kind::supervisor : child_kind::worker;
  row.type = supervises ? "supervisor" : child.type().name;
  row.state = v.state;
  row.incarnation = v.incarnation;
  row.restarts = v.restarts;
  if (v.last_reason) {
    row.last_reason = v.last_reason->text();
    row.last_ended = now - v.last_at;
    row.last_up = v.last_up;
  }
  if (v.state == child_state::running) row.up = now - v.started_at;
  row.waiting = child.waiting_messages();
  row.handled = child.handled();
  row.label = current_label(child);
  const bool missing = v.state == child_state::restarting || v.state == child_state::parked;
  if (missing)
    row.next_attempt = v.row ? std::max(v.row->next - now, milliseconds{0}) : milliseconds{0};
  if (v.row) {
    row.failed_in_a_row = v.row->length;
    row.away = now - v.row->since;
  }
  if (child.type().process) {
    const process_usage used = child.type().process(child);
    row.pid = used.pid;
    row.memory_bytes = used.memory_bytes;
  }
  if (scope) row.version = scope->version.load(std::memory_order_acquire);
  row.address = detail_ref::make<ref<>>(&child);
  return row;
}

std::vector<child_failure> child_reporter::failures() const {
  const std::chrono::milliseconds now{parent.now()};
  std::vector<child_failure> all;
  for (restart_record& r : rules.history())
    all.push_back({std::move(r.id), r.incarnation, r.reason.text(), now - r.at, r.up});
  return all;
}

void child_reporter::report(const action& a, const cell* child) const {
  const child_options* const spec = child ? &rules.spec(a.child) : nullptr;
  if (child) record_outcome(a, *child, *spec);
  if (child && spec->backoff != no_backoff && !spec->park) {
    if (a.about == report_context::start_error)
      tell_singleton_above(*child, subtree_news::stage::missing);
    if (a.about == report_context::progress)
      tell_singleton_above(*child, subtree_news::stage::settled);
  }
  if (scope && scope->watch)
    scope->watch->on_report(
        supervisor_report{a.about, a.reason, parent, child, spec, a.incarnation});
  // Outside a tree, a crash has its own record, but nothing else would show a failed start.
  if (!scope && child && a.about == report_context::start_error &&
      listens(*child, log_level::error))
    log(*child, log_level::error, "start error: " + a.reason.text(), {});
}

void child_reporter::report_pause(const action& a, const cell& child) const {
  const child_view v = rules.view(a.child);
  if (!scope || !v.row) return;  // a later action of the same batch has ended the pause
  scope->misses(&child, {{child.path(), v.last_reason->text(), a.incarnation, v.row->length,
                          v.row->parked, rules.spec(a.child).park, a.after},
                         v.row->next});
}

/// An owner may only be waiting, so this names the descendant that has not ended.
void child_reporter::report_stuck(cell& child) const {
  cell_ptr stuck{&child};
  while (owned_children* const below = owned_children::of(*stuck)) {
    cell_ptr awaited = below->awaited_child();
    if (!awaited) break;
    stuck = std::move(awaited);
  }
  if (scope && scope->watch) scope->watch->on_stuck(stuck->path());
  if (!scope && listens(*stuck, log_level::error))
    log(*stuck, log_level::error, "the actor is stuck: it was told to end, and has not", {});
}

void child_reporter::report_removal(const cell& child) const {
  if (!scope) return;
  scope->misses_no_more(&child, false);
  if (!scope->followed.load(std::memory_order_relaxed)) return;
  tree_change change{0, parent.path(), {}};
  change.child.id = child.id();
  change.child.state = child_state::removed;
  scope->tell(std::move(change));
}

void pass_report(decision& to, report_kind kind, child_index index, const cell* child,
                 std::uint32_t incarnation, exit_reason&& why, std::chrono::milliseconds now,
                 decision::actions& out) {
  switch (kind) {
    case report_kind::go_on: return to.go_on(now, out);
    case report_kind::constructed: return to.constructed(index, incarnation, now, out);
    case report_kind::started: return to.started(index, incarnation, now, out);
    case report_kind::ignored: return to.ignored(index, incarnation, now, out);
    case report_kind::start_failed:
      return to.start_failed(index, incarnation, std::move(why), now, out);
    case report_kind::ended: break;
  }
  // The count of messages proves no work for a supervisor, which answers anyone who lists it, or
  // for an actor with interleaved events, which may only have begun them.
  const actor_type& type = child->type();
  const bool counts =
      to.spec(index).backoff != no_backoff && !type.child_report && !type.is_interleaved;
  to.ended(index, incarnation, std::move(why), now, out,
           type.served ? type.served(*child)
           : counts    ? child->handled()
                       : 0);
}

const supervisor_place* place_of_supervisor(const cell& x) noexcept {
  using made_by = factory<supervisor, supervisor_place, supervisor::builder>;
  if (!x.type().child_report || !x.type().is_same_class(actor_type_of<supervisor>)) return nullptr;
  return &argument_at<0>(static_cast<const made_by*>(x.arguments())->arguments);
}

const cell& root_above(const cell& x) noexcept {
  const cell* root = &x;
  while (root->parent()) root = root->parent();
  return *root;
}

supervision_scope* scope_of_root(const cell& root) noexcept {
  const supervisor_place* const place = place_of_supervisor(root);
  return place ? place->scope.get() : nullptr;
}

}  // namespace coppice::detail
