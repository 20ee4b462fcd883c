// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/broker/broker_consumer_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/queue/delivery_failure_private.hpp>
#include <coppice/runtime/queue/detail/broker_bridge.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <span>
#include <utility>

namespace coppice::detail {

namespace {

/// How long a delivery may wait for the consumer. With the longest attempt that is less than the 30
/// minutes after which RabbitMQ takes a message back.
constexpr tick broker_start_wait = 240'000;

struct broker_delivery : waiting {
  broker_delivery(delivery_limiter& of, std::function<void(const result<void>&)> f)
      : queue(of), then(std::move(f)) {
    resume = [](waiting& w) {
      auto& self = static_cast<broker_delivery&>(w);
      if (self.timer.extend(self)) return;
      const std::unique_ptr<broker_delivery> owned{&self};
      const result<void> handled = self.outcome();
      if (!handled) self.record(handled.error());
      self.then(handled);
    };
    discard = [](waiting& w) noexcept { delete static_cast<broker_delivery*>(&w); };
  }
  ~broker_delivery() { drop_answer(*this); }

  result<void> outcome() const {
    if (!answer) return error{timer.expired_waiting() ? errc::expired : errc::timeout};
    if (answer->final_stage() == request_stage::declined) return error{errc::failed};
    if (!answer->failed()) return {};
    return error_access::with(error{answer->status},
                              may_have_run() ? execution::possible : execution::by_code);
  }

  /// Whether the consumer, or the actor to which it has delegated the message, may have handled it.
  bool may_have_run() const noexcept {
    if (!answer) return !timer.expired_waiting();
    const request_stage reached = answer->final_stage();
    return reached != request_stage::waiting && reached != request_stage::declined;
  }

  void record(const error& failure) const {
    const retry_decision decided = decide_retry(queue.spec, {},
                                                {.code = failure.code(),
                                                 .executed = may_have_run(),
                                                 .started = timer.get()->has_started()});
    record_delivery_failure(
        queue, *here, {decided, answer ? answer->type->event->wire->failure(answer) : nullptr});
  }

  delivery_limiter& queue;
  attempt_timer timer;
  const std::function<void(const result<void>&)> then;
};

}  // namespace

std::int64_t bridge_context::wall_ms() const noexcept {
  return wall_time(owner).time_since_epoch() / std::chrono::milliseconds{1};
}

std::function<void()> bridge_context::waker() const {
  return [to = cell_ptr{&here}] {
    // A stopping bridge polls by itself, and this message would become a dead letter.
    if (to->state() != cell_state::stopping) to->send(new event_node<poll_broker>({}));
  };
}

void bridge_context::request_poll() const {
  if (!std::exchange(is_poll_requested, true)) waker()();
}

bool bridge_context::is_active() const noexcept {
  return queue->active_partitions.load(std::memory_order_relaxed) > 0;
}

bool bridge_context::is_gate_closed() const noexcept {
  return here.home().attempts.is_closed(queue->gate_slot);
}

/// Other programs publish bare messages, so their wish to be sampled is limited like a caller's.
owned_span bridge_context::trace_origin(const event_broker::headers& with) const {
  tracer& traces = *here.home().traces;
  const auto context = context_in(with);
  return codec.bare ? traces.enter(context, span_kind::consumer)
                    : traces.resume(context, span_kind::consumer);
}

std::shared_ptr<attempt> bridge_context::deliver(request* event, call_mark mark,
                                                 delivery_progress told, tick timeout,
                                                 on_outcome then) const {
  auto* const pending = new broker_delivery{*queue, std::move(then)};  // the bridge's cell owns it
  if (!mark.lane.empty() && context_of(here).rules.check_stored_key) {
    const schema::key_reader key_in = queue->event_schema.key_in;
    told.key = route_hash(key_in ? key_in(*event) : std::string{});
  }
  mark.delivery =
      std::make_shared<attempt>(here.home(), queue->gate_slot, timeout, std::move(told));
  if (request* const ready = pending->timer.prepare(here, queue->consumer.get(), event, *pending,
                                                    mark, here.deadline_in(broker_start_wait)))
    queue->consumer->ask(ready);
  return std::move(mark.delivery);
}

void bridge_context::store_undecoded(queue_stray message, std::int64_t timeout_ms,
                                     broker_codec::on_stored then) const {
  detail_asked::make(here, partitions.get(), std::move(message), timeout_ms).then(std::move(then));
}

std::optional<trace_context> context_in(const event_broker::headers& with) noexcept {
  trace_context context = parse_traceparent(with.traceparent).value_or(trace_context{});
  context.deferral = parse_deferral(with.deferral);
  return context == trace_context{} ? std::nullopt : std::optional{context};
}

queue_stray stray_in(const broker_message& message) {
  const std::string_view body = message.body;
  constexpr std::size_t longest_shape = 4'096,
                        longest_name = 256;  // many are kept, see `partition::enqueue`
  reader from{std::as_bytes(std::span{body}), body.size()};
  if (std::string_view shape;
      from.text(shape) && shape.starts_with('{') && shape.size() <= longest_shape)
    return {std::string{shape}, std::string{body.substr(body.size() - from.left())},
            std::string{message.names.substr(0, longest_shape)},
            std::string{message.event.substr(0, longest_name)}};
  std::vector<std::byte> bytes;
  writer{bytes}.text(body);
  return {{}, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}};
}

}  // namespace coppice::detail
