// SPDX-License-Identifier: BSD-3-Clause
// What a session does with an event's route: delivery attempts, and the bytes of newer events.
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/gap_listener.hpp>
#include <coppice/runtime/wire/exchange_private.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::wire {

namespace {

/// A progress report leaves with the next write, unless a deadline is nearer than this.
constexpr tick urgent_report_ms = 30'000;
/// The deadline of a send that is passed on as a request.
constexpr tick send_deadline_ms = 600'000;

/// Receives the reply to a send that is passed on as a request, and counts a failure.
class send_outcome final : public detail::answer_sink {
 public:
  explicit send_outcome(cell& to) noexcept : to_(&to) {}
  void answered(detail::request* x) noexcept override {
    if (x->failed()) to_->home().dead(dead_letter_reason::overflow, x->type->event, to_.get());
    detail::destroy(x);
    delete this;
  }

 private:
  const cell_ptr to_;
};

/// Only a request can carry its original bytes. Returns `sent` if it cannot become one.
detail::node* as_request(detail::node* sent, std::span<const std::byte> fields, cell& to) {
  const auto decode = sent->type->event->wire->decode_request;
  detail::reader from = detail::bounded_reader(fields);
  detail::request* const asked = decode ? decode(from) : nullptr;
  if (!asked) return sent;
  detail::destroy(sent);
  asked->until = to.deadline_in(send_deadline_ms);
  asked->from(new send_outcome{to});
  return asked;
}

}  // namespace

/// True if the peer may not send the event inside this `stored_message`, which is then answered.
bool actor_session::refuse_wrapped(detail::node* x) {
  if (!has_caller(*x)) return false;  // no group accepts it one-way
  auto* const wrapped = static_cast<detail::request_node<detail::stored_message>*>(x);
  const std::string path = recent_.who->path();
  if (may(path, wrapped->value.event)) return false;
  constexpr const char* why = "the sending node may not address this actor with this event";
  with_.counts.denied.fetch_add(1, std::memory_order_relaxed);
  detail::answer_failed(wrapped, errc::denied, make_cause(why, path));
  with_.violation(why);
  return true;
}

/// Reads the route of `x`, whose fields were read from `start` on, and gives `x` to its target.
bool actor_session::pass_on(lane on, detail::reader& from, std::span<const std::byte> start,
                            detail::node* x) {
  cell& target = *recent_.who;
  if (detail::is_same_event(x->type->event, detail::event_type_of<detail::stored_message>) &&
      refuse_wrapped(x)) [[unlikely]]
    return true;
  if (from.at_end()) [[likely]] {
    target.send(x);
    return true;
  }
  const auto fields = start.first(start.size() - from.left());
  const bool asks = x->type->kind == detail::node_kind::request;
  route found;
  const bool good = get_route(from, asks, found);
  if (found.timeout != 0)
    found.mark.delivery = std::make_shared<detail::attempt>(
        with_.home, with_.home.attempts.slot_of(found.mark.lane), found.timeout,
        std::move(found.progress),
        progress_reporter(on, *static_cast<detail::request*>(x), found.timeout));
  if (found.schema) {
    found.mark.original = std::make_shared<const detail::original_message>(
        detail::original_message{std::string{found.schema->shape},
                                 std::string{found.schema->names},
                                 {reinterpret_cast<const char*>(fields.data()), fields.size()}});
    if (!asks) x = as_request(x, fields, target);
  }
  if (found.follows_gap) detail::report_gap(target, true);
  apply_route(found, *x, with_.name);
  target.send(x);
  return good;
}

detail::attempt::listener actor_session::progress_reporter(lane on, const detail::request& x,
                                                           tick timeout) {
  return [self = actor_session_ptr{this}, on, correlation = x.seq, start_by = x.until,
          timeout](detail::attempt::phase next) {
    if (self->closed()) return false;  // the partition delivers it again
    draft to{message_kind::progress, self.get()};
    to.unsigned_integer(correlation);
    to.boolean(next == detail::attempt::phase::running);
    self->send_owed(on, to.bytes());
    if (std::min(timeout, start_by - self->with_.home.clock.now()) < urgent_report_ms)
      self->flush_soon();
    return true;
  };
}

bool actor_session::on_progress(detail::reader& from) {
  std::uint32_t correlation = 0;
  bool running = false;
  if (!get_number(from, correlation) || !from.boolean(running)) return false;
  std::shared_ptr<detail::attempt> reported;
  {
    std::lock_guard lock{mutex_};
    const auto found = pending_.find(correlation);
    if (found == pending_.end() || !attempt_of(*found->second)) return true;
    detail::request& x = *found->second;
    reported = x.mark()->delivery;
    if (running) x.until = std::max(x.until, with_.home.clock.now() + reported->timeout);
  }
  reported->enter(running ? detail::attempt::phase::running : detail::attempt::phase::remote);
  return true;
}

}  // namespace coppice::wire
