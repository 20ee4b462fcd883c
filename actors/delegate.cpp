// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/delegate.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cell_private.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/slot_scope.hpp>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

namespace coppice {

namespace detail {

namespace {

/// Each delegation holds memory until the reply, so an endless loop must not run to its deadline.
constexpr std::uint32_t max_delegations = 100'000;

/// A deadline is one tick later than its timeout; see `cell::deadline_in`.
std::chrono::milliseconds timeout_until(const cell& here, tick deadline) noexcept {
  return std::chrono::milliseconds{std::max<tick>(deadline - here.now() - 1, 0)};
}

std::optional<error> prepare_delegation(const cell& from, const cell* to, request& x,
                                        const request& original) {
  // A hop between nodes rounds the deadline up, so a loop of such hops would never reach it.
  x.until = handler_deadline(original) - (original.remote ? 2 : 0);
  x.held = original.held;
  x.delegated = true;
  x.copy_key_of(original);
  if (const call_mark* const mark = original.mark(); !x.key && mark && !mark->lane.empty())
    x.key = std::make_unique<const request_key>(key_of_delivery(*mark), true);
  x.for_delivery = original.for_delivery;
  x.seq = original.delegated ? original.seq + 1 : 1;
  const auto refuse = [&from](errc code, std::string why) {
    return error{code, std::move(why), from.path()};
  };
  if (const char* const kind = from.restricted_kind())
    return refuse(errc::invalid, std::string{kind} + " cannot delegate: await an ask instead");
  if (!to) return refuse(errc::gone, "the request was delegated to an empty ref");
  if (x.until <= from.now())
    return refuse(errc::expired, "its deadline had passed before it was delegated");
  if (x.seq > max_delegations)
    return refuse(errc::limit, "the request was delegated more than " +
                                   std::to_string(max_delegations) + " times: look for a loop");
  if (x.held && !inherit_chain(x, original)) return chain_too_long(from);
  if (waits_for(*to, x) && !decides_cycle_itself(*to, x))
    return refuse(errc::cycle, "a cycle of asks: " + to->path() + " waits for this answer");
  return std::nullopt;
}

}  // namespace

tick handler_deadline(const request& x) noexcept {
  const attempt* const delivery = attempt_of(x);
  return delivery ? delivery->deadline() : x.until;
}

trace_span* delegation::span_for(const request& original) noexcept {
  return original.trace && original.trace->has_context() ? original.trace.get() : nullptr;
}

delegation::~delegation() = default;

void delegation::send(cell& from, cell* to, request* x, const request& original) noexcept {
  x->from(this);
  is_for_child_ = is_owned_by(to, from) || (to && to->is_owned());
  const std::optional<error> why = prepare_delegation(from, to, *x, original);
  if (!why) {
    const cell_ptr doubtful{waits_for(*to, *x) ? to : nullptr};
    to->ask(x);
    if (doubtful) doubtful->tell(control::refuse_cycles);
    return;
  }
  record_error_reply(from, original, *why);
  x->stage = request_stage::begun;  // the forwarder has failed, and no receiver has refused
  answer_failed(x, why->code(), why->why());
}

/// The original request may itself be a delegated one, so this is a loop instead of a recursion.
void delegation::answered(request* x) noexcept {
  static thread_local constinit node_queue* due = nullptr;
  x->next = nullptr;
  if (due) return due->append(x);
  node_queue replies{x, x};
  due = &replies;
  while (auto* const reply = static_cast<request*>(replies.pop())) {
    const scoped_delete<delegation> sink{static_cast<delegation*>(reply->sink())};
    // A child is often spawned for this very request, which may be what has made its start fail.
    if (sink.object->is_for_child_ && reply->status == errc::gone && !reply->may_have_run())
      reply->stage = request_stage::begun;
    sink.object->pass_on(*reply);
    destroy(reply);
  }
  due = nullptr;
}

void send_from(const cell& from, cell* to, node* x) noexcept {
  if (to) return to->send(x);
  from.home().dead(dead_letter_reason::gone, *x, nullptr);
  destroy(x);
}

std::chrono::milliseconds time_left_for(const cell& here, const request* x) noexcept {
  return timeout_until(here, x ? handler_deadline(*x) : 0);
}

}  // namespace detail

std::chrono::milliseconds time_left(const actor_base& here, std::chrono::milliseconds at_most) {
  const detail::cell& own = detail::cell_of::get(here);
  const detail::node* const x = own.current_envelope();
  const detail::tick deadline = x && x->type->kind == detail::node_kind::request
                                    ? handler_deadline(*static_cast<const detail::request*>(x))
                                    : detail::slot_scope::deadline;
  at_most = std::max(at_most, std::chrono::milliseconds{0});
  if (deadline == detail::slot_scope::no_request) return at_most;
  return std::min(at_most, detail::timeout_until(own, deadline));
}

}  // namespace coppice
