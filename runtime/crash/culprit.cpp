// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/culprit_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>

namespace coppice::detail {

namespace {

/// Does not recurse, because a signal handler's stack is small.
void append_path(culprit::text& to, const cell& x) noexcept {
  for (const cell* above = nullptr;
       above != &x && to.view().size() < death_report::max_text_bytes;) {
    const cell* next = &x;
    while (next->parent() != above) next = next->parent();
    if (to.view() != "/") to << "/";
    to << next->id();
    above = next;
  }
}

/// Replicas and the children of a dynamic supervisor have numbers, and are interchangeable.
bool is_numbered(const cell& x) noexcept {
  return x.id().find_first_not_of("0123456789") == std::string_view::npos;
}

/// Whether a connection's actor runs code that refusing a message cannot keep it from.
bool is_in_lifecycle(const cell& x, const event_type* message) noexcept {
  return x.state() == cell_state::starting || x.is_closing() || !message ||
         message->type_name == "coppice::tcp::half_closed";
}

}  // namespace

bool supervises_connections(const cell* x) noexcept {
  return x && x->type().child_report && !x->type().forwards &&
         std::ranges::any_of(x->type().events, [](const event_type* accepted) {
           return accepted->type_name == suspect::connection_event;
         });
}

void culprit::blame_connections(const cell& supervisor) noexcept {
  group = {};
  append_path(group, supervisor);
  is_connection = true;
}

void culprit::identify(const cell& running, const event_type* message, bool is_starting) noexcept {
  if (running.type().proxy) return;
  append_path(actor, running);
  if (message) event << suspect_name(*message);
  const cell& top = topmost_owner(running);
  const cell* const parent = top.parent();
  const bool has_key = parent && parent->type().routes_keys;
  // Without any other actor, the tree could not start at all.
  const bool may_refuse_start = is_starting && has_key && !is_library_type(running.type().name);
  if (running.type().forwards || (!message && !may_refuse_start)) return;
  // The runtime's own actors must not miss an exit notice or a change of membership.
  if (message && !message->request && is_library_type(message->type_name) &&
      is_library_type(running.type().name))
    return;
  append_path(group, parent && (has_key || is_numbered(top)) ? *parent : top);
  // The owner may pass the same event on, and is innocent. A child's start counts as that of its
// key.
  if (&running != &top && message) group << "/*";
  if (has_key && parent->type().keyed) key << top.id();
  is_replica = parent && parent->type().forwards && !has_key && &running == &top;
}

void culprit::identify_running() noexcept {
  const cell* const running = this_worker.running;
  if (!running) return;
  const running_message message = running->current_message();
  identify(*running, message.event, running->state() == cell_state::starting);
  const bool is_internal = message.event && is_library_type(message.event->type_name) &&
                           !message.event->has_identifying_fields;
  const text receiver = is_internal ? std::exchange(group, {}) : group;
  label << own_label(*running);
  for (const cell* x = running; x; x = nearest_owner(*x))
    if (supervises_connections(x->parent()) && is_in_lifecycle(*running, message.event))
      return blame_connections(*x->parent());
  payload = message.hash();
  if (payload != 0) group = receiver;
}

suspect culprit::as_suspect() const {
  return {std::string{group.view()}, std::string{key.view()}, std::string{blamed_event()}, payload};
}

}  // namespace coppice::detail
