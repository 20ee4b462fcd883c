// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_bridge.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/broker/broker_consumer_private.hpp>
#include <coppice/runtime/queue/broker/ordered_window_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::int64_t enqueue_timeout_ms = 60'000;
constexpr std::size_t max_unpublished_bytes = std::size_t{64} << 20;

/// Null unless a newer build has added fields to the event.
const original_message* original_in(const reply_slot<done>& slot) {
  const request* const asked = detail_slot::peek(slot);
  const call_mark* const mark = asked ? asked->mark() : nullptr;
  return mark ? mark->original.get() : nullptr;
}

/// What follows the shape in a message's body.
std::string_view fields_in(std::string_view body) {
  reader from{std::as_bytes(std::span{body}), 0};
  from.skip();
  return body.substr(body.size() - from.left());
}

}  // namespace

broker_bridge::broker_bridge(const actor_base& owner, const broker_codec& codec,
                             std::shared_ptr<delivery_limiter> queue,
                             std::shared_ptr<event_broker> broker, cell_ptr partitions,
                             bool consumes)
    : context_(new bridge_context{owner, cell_of::get(owner), codec, std::move(queue),
                                  std::move(partitions)}),
      queue_(*context_->queue),
      broker_(std::move(broker)),
      health_(context_->here.home().health, {.path = owner.path(), .depends_on = queue_.path}),
      consumes_(consumes && queue_.consumer) {
  if (partitioned_broker* const topic = broker_->partitioned();
      topic && (codec.bare || codec.key_in))
    ordered_ = std::make_unique<ordered_window>(*topic);
  else unordered_.emplace(broker_, [this] { return context_->here.home().time(); });
}

broker_bridge::~broker_bridge() {
  if (lag_) lag_->is_absent = true;
  queue_.progress->on_broker_stall(0);
}

void broker_bridge::start() {
  if (!context_->codec.bare) {
    if (ordered_) ordered_->attach_names(queue_.event_schema.names);
    else broker_->attach_names(queue_.event_schema.names);
  }
  if (!consumes_) return;
  if (partitioned_broker* const topic = broker_->partitioned())
    consumer_ = make_partitioned_consumer(*context_, *topic);
  else
    consumer_ = make_acknowledging_consumer(
        *context_, queue_registry::of(context_->here.home()).open_broker(queue_.spec.id));
}

void broker_bridge::stop() {
  constexpr tick confirm_wait = 3'000;  // less than a child's default shutdown deadline
  if (ordered_) ordered_->close_at(context_->here.now() + confirm_wait);
  if (consumer_) consumer_->stop();
}

std::size_t broker_bridge::unconfirmed() const noexcept {
  return ordered_ ? ordered_->size() : unordered_ ? unordered_->size() : 0;
}

bool broker_bridge::is_busy() const {
  return (consumer_ && consumer_->is_busy()) || enqueued_in_flight_ > 0 || unconfirmed() > 0;
}

void broker_bridge::poll() {
  const trace_scope serves_all_messages{nullptr};
  context_->is_poll_requested = false;
  const auto begun = context_->here.home().time();
  publish();
  if (broker_->partitioned()) {
    broker_->wait(context_->waker());
    update_lag();
  } else if (unordered_) {
    unordered_->wait(context_->waker());
  }
  // Opening a connection may take two seconds, during which no producer is answered.
  if (consumer_ && context_->here.home().time() - begun <= poll_interval) consumer_->poll();
}

void broker_bridge::update_lag() {
  const tick now = context_->here.now();
  if (now < next_lag_update_) return;
  next_lag_update_ = now + poll_interval.count() / 2;
  const partitioned_broker& topic = *broker_->partitioned();
  publish_lag(topic.lag());
  if (queue_.paused.sum() > 0) return queue_.progress->on_broker_stall(0);
  queue_.progress->on_broker_stall(topic.stalled_for(consumes_).count(),
                                   topic.stall_cause(consumes_));
}

/// A gauge that kept its last value would hide a growing lag.
void broker_bridge::publish_lag(std::optional<std::uint64_t> lag) {
  if (lag && !lag_)
    lag_ = &context_->here.home().metrics.own(
        metric_kind::gauge, "coppice_queue_lag",
        "Records on the broker after the committed offsets, in all partitions.",
        {{"queue", queue_.spec.id}});
  if (lag) lag_->value = static_cast<double>(*lag);
  if (lag_) lag_->is_absent = !lag;
}

void broker_bridge::enqueue(std::string body, std::optional<std::string> key,
                            const char* encoding_failure, reply_slot<done> slot) {
  const deferral_scope forwarded;
  if (const original_message* const m = original_in(slot); m && !ordered_) {
    queue_stray newer{m->shape, m->fields, std::string{names_of(*m)},
                      std::string{queue_.event_schema.event}};
    return context_->store_undecoded(std::move(newer), enqueue_timeout_ms,
                                     relay_to(std::move(slot)));
  }
  const result<void> fits =
      context_->codec.bare
          ? check_size(body.size(), encoding_failure)
          : check_storable(queue_.event, queue_.event_schema, fields_in(body), encoding_failure);
  if (!fits) return refuse(slot, fits.error());
  const std::size_t bytes = ordered_ ? ordered_->bytes() : unordered_ ? unordered_->bytes() : 0;
  if (unconfirmed() >= queue_.spec.capacity || bytes > max_unpublished_bytes)
    return refuse(slot,
                  error_access::refusal(error{errc::overloaded, "the broker is slow, and " +
                                                                    std::to_string(unconfirmed()) +
                                                                    " events wait for it"}));
  event_broker::headers with{current_traceparent(), context_->wall_ms(), std::move(key)};
  with.deferral = deferral_text(outgoing_deferral());
  // Other programs share a bare queue, and have their own names for its event.
  if (!context_->codec.bare) with.event = queue_.event_schema.event;
  if (!context_->codec.bare && !std::exchange(is_registered_, true)) register_schema();
  if (unordered_) unordered_->add(std::move(body), std::move(slot), std::move(with));
  else enqueue_in_order({0, std::move(body), std::move(slot), std::move(with)});
  context_->request_poll();
}

/// Publishing does not wait for it, because a broker keeps working while the store is unavailable.
void broker_bridge::register_schema() {
  const schema_use use{data_role::broker_message, &queue_.event_schema};
  const store::address at = durable_registry::of(context_->here.home()).open_store();
  detail_asked::make(context_->here, detail_ref::get(at),
                     catalog_change({use.entry_for(queue_.spec.id).as_row()}), longest_wait.count())
      .then(
          [this](const result<store::written>& outcome) { is_registered_ = outcome.has_value(); });
}

void broker_bridge::enqueue_in_order(broker_window::message m) {
  const request* const asked = detail_slot::peek(m.slot);
  const original_message* const newer = context_->codec.bare ? nullptr : original_in(m.slot);
  ordered_window::message ordered{
      std::move(m), asked ? asked->until : context_->here.deadline_in(enqueue_timeout_ms)};
  if (const attempt* const delivery = asked ? attempt_of(*asked) : nullptr;
      delivery && delivery->deadline() != 0)
    ordered.deadline = delivery->deadline();
  if (newer) {
    ordered.body = row_value(newer->shape) + newer->fields;
    ordered.names = names_of(*newer);
  }
  ordered_->add(std::move(ordered));
}

void broker_bridge::refuse(reply_slot<done>& slot, const error& why) {
  queue_.refused.add(1);
  fail(slot, why);
}

void broker_bridge::fail(reply_slot<done>& slot, const error& why) {
  if (slot) return slot.answer(why);
  context_->here.home().dead(dead_letter_reason::overflow, &queue_.event, &context_->here,
                             why.message());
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

void broker_bridge::publish() {
  cell& here = context_->here;
  broker_window::actions next = unordered_ ? unordered_->advance(0) : ordered_->advance(here.now());
  for (reply_slot<done>& slot : next.kept) slot.answer(done{});
  queue_.enqueued.add(static_cast<double>(next.kept.size()));
  for (auto& [slot, why] : next.failed) refuse(slot, why);
  for (broker_window::message& p : next.to_store) {
    const auto own = context_in(p.with);
    const trace_scope scope{own ? here.home().traces->resume(own, span_kind::internal)
                                : owned_span{}};
    context_->codec.store(here, context_->partitions.get(), p.body, enqueue_timeout_ms,
                          relay_to(std::move(p.slot)));
  }
  // A broker with two connections would warn on both.
  if (!next.warning.empty() && broker_->partitioned())
    log(context_->owner, log_level::warning, next.warning, {{"queue", queue_.spec.id}});
  // While a partition is stopped, the node reports the broker as unreachable.
  if (publishing_fails_ && !next.kept.empty() && next.trouble.empty() &&
      !(consumer_ && consumer_->has_stopped_partition())) {
    publishing_fails_ = false;
    log(context_->owner, log_level::info, "the broker is back", {{"queue", queue_.spec.id}});
  }
  if (!next.trouble.empty() && !std::exchange(publishing_fails_, true))
    log(context_->owner, log_level::warning,
        ordered_ ? "the broker is unavailable; events wait for it until their deadlines"
                 : "the broker is unavailable; events go to the store instead",
        {{"queue", queue_.spec.id}, {"why", next.trouble}});
}

}  // namespace coppice::detail
