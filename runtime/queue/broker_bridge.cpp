// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_bridge.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <algorithm>
#include <span>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::int64_t enqueue_timeout_ms = 60'000;
/// RabbitMQ takes back a message that has not been acknowledged for 30 minutes.
constexpr std::chrono::milliseconds max_attempt_timeout = std::chrono::minutes{25};
constexpr std::size_t max_unpublished_bytes = std::size_t{64} << 20;
/// How long a delivery may wait for the consumer. With the longest attempt that is less than the 30
/// minutes after which RabbitMQ takes a message back.
constexpr tick broker_start_wait = 240'000;

struct broker_delivery : waiting {
  explicit broker_delivery(std::function<void(const result<void>&)> f) : then(std::move(f)) {
    resume = [](waiting& w) {
      auto& self = static_cast<broker_delivery&>(w);
      if (self.timer.extend(self)) return;
      const std::unique_ptr<broker_delivery> owned{&self};
      self.then(self.outcome());
    };
    discard = [](waiting& w) noexcept { delete static_cast<broker_delivery*>(&w); };
  }
  ~broker_delivery() { drop_answer(*this); }

  result<void> outcome() const {
    if (!answer) return error{timer.expired_waiting() ? errc::expired : errc::timeout};
    if (answer->stage == request_stage::declined) return error{errc::failed};
    if (answer->failed()) return answer->as_error({});
    return {};
  }

  attempt_timer timer;
  const std::function<void(const result<void>&)> then;
};

/// A message that this build cannot decode, as the store keeps it.
queue_stray stray_in(const event_broker::taken& message) {
  const std::string& body = message.body;
  constexpr std::size_t longest_shape = 4'096;  // many are kept, see `partition::enqueue`
  reader from{std::as_bytes(std::span{body}), body.size()};
  if (std::string_view shape;
      from.text(shape) && shape.starts_with('{') && shape.size() <= longest_shape)
    return {std::string{shape}, body.substr(body.size() - from.left()),
            message.names.substr(0, longest_shape)};
  std::vector<std::byte> bytes;
  writer{bytes}.text(body);
  return {{}, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}};
}

/// `timeout` runs from the start of the consumer's handler.
void deliver_from_broker(cell& sender, const delivery_limiter& queue, request* message,
                         tick timeout, std::function<void(const result<void>&)> then) {
  auto* const pending = new broker_delivery{std::move(then)};  // the sender's cell owns it
  call_mark mark;
  mark.delivery =
      std::make_shared<attempt>(sender.home(), queue.gate_slot, timeout, delivery_progress{});
  if (request* const ready = pending->timer.prepare(sender, queue.consumer.get(), message, *pending,
                                                    mark, sender.deadline_in(broker_start_wait)))
    queue.consumer->ask(ready);
}

}  // namespace

broker_bridge::broker_bridge(const actor_base& owner, const broker_codec& codec,
                             std::shared_ptr<delivery_limiter> queue,
                             std::shared_ptr<event_broker> publisher, cell_ptr partitions,
                             bool consumes)
    : owner_(owner),
      here_(cell_of::get(owner)),
      codec_(codec),
      queue_(std::move(queue)),
      partitions_(std::move(partitions)),
      health_(here_.home().health, {.path = owner.path(), .depends_on = queue_->path}),
      consumes_(consumes && queue_->consumer),
      publisher_(std::move(publisher), [this] { return here_.home().time(); }) {}

void broker_bridge::start() {
  if (!codec_.bare) publisher_.attach_names(queue_->event_schema.names);
  if (consumes_)
    consumer_.emplace(queue_registry::of(here_.home()).open_broker(queue_->spec.id),
                      [this] { return here_.home().time(); });
}

bool broker_bridge::is_busy() const {
  return (consumed_in_flight_ > 0 && !here_.home().attempts.has_expired()) ||
         enqueued_in_flight_ > 0 || publisher_.size() > 0;
}

std::int64_t broker_bridge::wall_ms() const noexcept {
  return wall_time(owner_).time_since_epoch() / std::chrono::milliseconds{1};
}

void broker_bridge::poll() {
  const trace_scope serves_all_messages{nullptr};
  const auto begun = here_.home().time();
  publish();
  const auto wake = [to = cell_ptr{&here_}] { to->send(new event_node<poll_broker>({})); };
  publisher_.wait(wake);
  // Opening a connection may take two seconds, during which no producer is answered.
  if (!consumer_ || here_.home().time() - begun > poll_interval) return;
  consume();
  consumer_->wait(wake);
}

// ---- publishing ---------------------------------------------------------------------------------

void broker_bridge::enqueue(std::string body, const char* encoding_failure, reply_slot<done> slot) {
  const request* const asked = detail_slot::peek(slot);
  if (const call_mark* const mark = asked ? asked->mark() : nullptr; mark && mark->original) {
    const original_message& m = *mark->original;
    queue_stray newer{m.shape, m.fields, std::string{names_of(m)}};
    return store_undecoded(std::move(newer), enqueue_timeout_ms, relay_to(std::move(slot)));
  }
  if (const auto fits = check_size(body.size(), encoding_failure); !fits)
    return refuse(slot, fits.error());
  if (publisher_.size() >= queue_->spec.most || publisher_.bytes() > max_unpublished_bytes)
    return refuse(
        slot, error_access::refusal(error{errc::overloaded, "the broker is slow, and " +
                                                                std::to_string(publisher_.size()) +
                                                                " events wait for it"}));
  publisher_.add(std::move(body), std::move(slot), {current_traceparent(), wall_ms()});
  poll();
}

void broker_bridge::refuse(reply_slot<done>& slot, const error& why) {
  queue_->refused.add(1);
  fail(slot, why);
}

void broker_bridge::fail(reply_slot<done>& slot, const error& why) {
  if (slot) return slot.answer(why);
  here_.home().dead(dead_letter_reason::overflow, &queue_->event, &here_);
}

broker_codec::on_stored broker_bridge::relay_to(reply_slot<done> slot) {
  ++enqueued_in_flight_;
  return
      [this, to = std::make_shared<reply_slot<done>>(std::move(slot))](const result<done>& stored) {
        --enqueued_in_flight_;
        if (stored) to->answer(stored);
        else fail(*to, stored.error());  // not a refusal: the broker may have the message as well
      };
}

void broker_bridge::store_undecoded(queue_stray message, std::int64_t timeout_ms,
                                    broker_codec::on_stored then) {
  detail_asked::make(here_, partitions_.get(), std::move(message), timeout_ms)
      .then(std::move(then));
}

void broker_bridge::publish() {
  broker_window::actions next = publisher_.advance(0);
  for (reply_slot<done>& slot : next.kept) slot.answer(done{});
  queue_->enqueued.add(static_cast<double>(next.kept.size()));
  for (broker_window::message& p : next.to_store) {
    const auto own = parse_traceparent(p.with.traceparent);
    const trace_scope scope{own ? here_.home().traces->resume(own, span_kind::internal)
                                : owned_span{}};
    codec_.store(here_, partitions_.get(), p.body, enqueue_timeout_ms, relay_to(std::move(p.slot)));
  }
  if (!next.trouble.empty() && !std::exchange(publishing_fails_, true))
    log(owner_, log_level::warning, "the broker is unavailable; events go to the store instead",
        {{"queue", queue_->spec.id}, {"why", next.trouble}});
  if (!next.kept.empty() && std::exchange(publishing_fails_, false))
    log(owner_, log_level::info, "the broker is back", {{"queue", queue_->spec.id}});
}

// ---- consuming ----------------------------------------------------------------------------------

bool broker_bridge::delivers() const {
  return consumes_ && queue_->active_partitions.load(std::memory_order_relaxed) > 0 &&
         !here_.home().attempts.is_closed(queue_->gate_slot);
}

/// 0: no subscription. Changing the count closes the connection, so an open one is kept while
/// messages are in flight.
std::uint32_t broker_bridge::prefetch() {
  if (delivers() && intake_.may_subscribe()) prefetch_ = queue_->spec.in_hand;
  else if (consumed_in_flight_ == 0 || !consumer_->is_open()) prefetch_ = 0;
  return prefetch_;
}

void broker_bridge::consume() {
  broker_window::actions next = consumer_->advance(prefetch());
  if (!next.trouble.empty() && !std::exchange(consuming_fails_, true))
    log(owner_, log_level::warning, "cannot consume from the broker",
        {{"queue", queue_->spec.id}, {"why", next.trouble}});
  if (consumer_->is_open()) consuming_fails_ = false;
  if (!next.warning.empty())
    log(owner_, log_level::warning, next.warning, {{"queue", queue_->spec.id}});
  if (next.lost) intake_.connection_lost();
  log_suspension();
  for (event_broker::taken& t : next.events) {
    if (!t.again && t.with.enqueued_ms > 0) queue_->observe_delay(wall_ms() - t.with.enqueued_ms);
    if (const std::uint64_t tag = t.tag; !intake_.receive(std::move(t)))
      consumer_->acknowledge(tag);
  }
  if (delivers())
    for (broker_intake::message& m : intake_.take_ready()) deliver(std::move(m));
}

void broker_bridge::log_suspension() {
  const bool suspended = !intake_.may_subscribe();
  if (std::exchange(suspended_, suspended) == suspended) return;
  log(owner_, suspended ? log_level::warning : log_level::info,
      suspended ? "consuming from the broker is suspended until the store accepts the messages "
                  "already received"
                : "consuming from the broker is resumed",
      {{"queue", queue_->spec.id}});
}

/// Other programs publish bare messages, so their wish to be sampled is limited like a caller's.
owned_span broker_bridge::trace_origin(const event_broker::taken& m) const {
  tracer& traces = *here_.home().traces;
  const auto context = parse_traceparent(m.with.traceparent);
  return codec_.bare ? traces.enter(context, span_kind::consumer)
                     : traces.resume(context, span_kind::consumer);
}

void broker_bridge::deliver(broker_intake::message&& m) {
  const trace_scope scope{trace_origin(m)};
  request* const event = codec_.decode(m.body, m.names);
  if (!event) return move_undecodable_to_store(std::move(m));
  // It may have killed its last consumer, and the partitions detect poison messages.
  if (m.again) {
    destroy(event);
    return move_to_store(std::move(m));
  }
  ++consumed_in_flight_;
  deliver_from_broker(here_, *queue_, event,
                      std::min(queue_->spec.each, max_attempt_timeout).count(),
                      [this, m = std::move(m)](const result<void>& handled) mutable {
                        --consumed_in_flight_;
                        if (handled) {
                          queue_->handled.add(1);
                          return acknowledge(m);
                        }
                        const error& why = handled.error();
                        // A message that has waited too long also goes to the store, before the
                        // broker takes it back.
                        if (!why.not_executed() || !is_consumer_unavailable(why.code()) ||
                            why.code() == errc::expired)
                          return move_to_store(std::move(m));
                        intake_.retry(std::move(m));  // at the next poll
                      });
}

void broker_bridge::acknowledge(broker_intake::message& m) {
  if (intake_.finish(m)) consumer_->acknowledge(m.tag);
}

/// The request has no timeout: a write that timed out would still be committed later, and each
/// repeat would add a copy.
void broker_bridge::move_to_store(broker_intake::message&& m) {
  if (!intake_.begin_write(m)) return;
  ++consumed_in_flight_;
  const std::string body = m.body;
  const trace_scope scope{trace_origin(m)};
  codec_.store(here_, partitions_.get(), body, longest_wait.count(),
               [this, m = std::move(m)](const result<done>& stored) mutable {
                 --consumed_in_flight_;
                 if (stored) return acknowledge(m);
                 // If the queue is full or the message too large, the consumer gets it again.
                 m.again = stored.error().code() != errc::limit;
                 const char* failure = nullptr;
                 const std::size_t size = codec_.stored_size(m.body, failure);
                 if (!check_size(size, failure)) intake_.release(m);
                 intake_.retry(std::move(m));
               });
}

void broker_bridge::move_undecodable_to_store(broker_intake::message&& m) {
  if (!intake_.begin_write(m)) return;
  ++consumed_in_flight_;
  queue_stray message = stray_in(m);
  store_undecoded(std::move(message), longest_wait.count(),
                  [this, m = std::move(m)](const result<done>& stored) mutable {
                    --consumed_in_flight_;
                    if (stored) return acknowledge(m);
                    if (stored.error().code() != errc::invalid) return intake_.retry(std::move(m));
                    intake_.release(m);
                    log(owner_, log_level::warning,
                        "an undecodable message cannot be stored and stays on the broker",
                        {{"queue", queue_->spec.id}, {"why", stored.error().message()}});
                  });
}

}  // namespace coppice::detail
