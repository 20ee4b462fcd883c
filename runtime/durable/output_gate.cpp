// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/output_gate.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/stored_cause_private.hpp>
#include <coppice/supervision/calls.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// The limit for the decoded size of a reply from the deduplication table.
constexpr std::size_t max_stored_reply_bytes = std::size_t{64} << 20;

/// Why this build would misread the reply at `from`; empty if it would not. Earlier releases stored
/// no schema.
std::string stored_reply_conflict(reader from, const schema* own) {
  stored_schema stored;
  const bool has_schema = from.skip() && from.text(stored.shape) && from.text(stored.names);
  return has_schema && own ? schema_conflict(stored, *own) : std::string{};
}

}  // namespace

bool output_list::has_one_way_event() const noexcept {
  for (const deferred_output* x = first_; x; x = x->next)
    if (x->event() && is_one_way(*x->event())) return true;
  return false;
}

output_list output_list::left_behind() noexcept {
  output_list kept;
  while (deferred_output* const x = pop()) {
    if (const node* const event = x->event(); event && event->type->kind == node_kind::request)
      if (attempt* const delivery = attempt_of(static_cast<const request&>(*event)))
        delivery->enter(attempt::phase::waiting);
    if (x->outlives()) kept.add(x);
    else delete x;
  }
  return kept;
}

deferred_event::~deferred_event() {
  if (!event_) return;
  if (event_->type->kind == node_kind::request) {
    answer_failed(static_cast<request*>(event_), errc::crashed,
                  make_cause("the actor ended before it could handle the event again"));
    return;
  }
  home_.dead(dead_letter_reason::crashed, *event_, nullptr);
  destroy(event_);
}

const request* deferred_event::asked() const noexcept {
  return event_ && is_one_way_request(*event_) ? static_cast<const request*>(event_) : nullptr;
}

deferred_send::~deferred_send() {
  if (!x_) return;
  // The sending turn was aborted and no longer waits, but a request's sink must still be notified.
  if (x_->type->kind == node_kind::request && static_cast<request*>(x_)->sink())
    answer_failed(static_cast<request*>(x_), errc::stopped, {});
  else destroy(x_);
}

void deferred_send::abandon() noexcept {
  to_->home().dead(dead_letter_reason::unconfirmed, *x_, to_.get());
}

std::vector<std::byte> success_outcome() {
  std::vector<std::byte> bytes;
  writer to{bytes};
  to.unsigned_integer(0);
  encode(to, done{});
  return bytes;
}

std::vector<std::byte> failed_outcome(const error& why) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  to.unsigned_integer(static_cast<std::uint64_t>(why.code()));
  to.text(why.why() ? why.why()->what : std::string{});
  if (why.why() && why.why()->kind != 0) to.unsigned_integer(why.why()->kind);
  return bytes;
}

std::vector<std::byte> value_outcome(erased_value reply, const schema& own) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  to.unsigned_integer(0);
  reply.encode(to);
  if (!to.ok()) return failed_outcome(error{errc::unanswered, to.failure()});
  to.text(own.shape);
  to.text(own.names);
  return bytes;
}

std::vector<std::byte> deferred_output::outcome() const { return {}; }

deferred_reply_base::~deferred_reply_base() {
  if (x_)
    answer_failed(x_, errc::crashed, make_cause("the actor ended before its state was committed"));
}

node* deferred_reply_base::take_back() noexcept { return std::exchange(x_, nullptr); }

const request* deferred_reply_base::asked() const noexcept { return x_; }

deferred_stored_reply::~deferred_stored_reply() {
  if (x_)
    answer_failed(x_, errc::crashed,
                  make_cause("the actor ended before its record's version was checked"));
}
void deferred_stored_reply::release() noexcept {
  request* const x = std::exchange(x_, nullptr);
  if (x->one_way) return destroy(x);
  reader from{bytes_, max_stored_reply_bytes};
  std::uint64_t code = 0, kind = 0;
  std::string why = "the request was executed, but its reply was lost in a failover";
  if (from.unsigned_integer(code) && code == 0) {
    const std::string conflict = stored_reply_conflict(from, own_);
    if (conflict.empty() && x->type->event->wire->decode_reply(x, from)) return answer(x);
    why += ", and this build cannot read the stored one: ";
    why += conflict.empty() ? from.failure() : conflict;
  } else if (std::string_view text; from.text(text)) {
    why = text;
    if (from.left() > 0) from.unsigned_integer(kind);
  }
  x->stage = request_stage::begun;
  answer_failed(x, code != 0 ? static_cast<errc>(code) : errc::unanswered,
                stored_cause(static_cast<std::uint8_t>(kind), std::move(why)));
}

}  // namespace coppice::detail
