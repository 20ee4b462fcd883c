// SPDX-License-Identifier: BSD-3-Clause
// Consumes from a broker that takes an acknowledgement for each message, as RabbitMQ does. It has
// a connection of its own, because a broker that blocks publishers still delivers.
#include <coppice/runtime/queue/broker/broker_consumer_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/detail/broker_intake.hpp>
#include <coppice/runtime/queue/detail/broker_window.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

/// RabbitMQ takes back a message that has not been acknowledged for 30 minutes.
constexpr std::chrono::milliseconds max_attempt_timeout = std::chrono::minutes{25};

namespace {

broker_message message_in(const event_broker::taken& m) {
  return {.body = m.body, .names = m.names, .event = m.with.event};
}

}  // namespace

class acknowledging_consumer final : public broker_consumer {
 public:
  acknowledging_consumer(const bridge_context& bridge, std::shared_ptr<event_broker> from)
      : bridge_(bridge),
        queue_(*bridge.queue),
        connection_(std::move(from), [&bridge] { return bridge.here.home().time(); }) {}

  void poll() override;
  void stop() override { stopping_ = true; }
  bool is_busy() const override {
    return in_flight_ > 0 && !bridge_.here.home().attempts.has_expired();
  }

 private:
  bool delivers() const { return !stopping_ && bridge_.is_active() && !bridge_.is_gate_closed(); }
  std::uint32_t prefetch();
  void log_suspension();
  void deliver(broker_intake::message&& m);
  void acknowledge(broker_intake::message& m);
  void move_to_store(broker_intake::message&& m);
  void move_undecodable_to_store(broker_intake::message&& m);

  const bridge_context& bridge_;
  delivery_limiter& queue_;
  broker_window connection_;
  broker_intake intake_;
  std::uint32_t prefetch_ = 0;
  std::size_t in_flight_ = 0;  ///< with the consumer, or on their way into the store
  bool stopping_ = false;
  bool suspended_ = false, fails_ = false;  ///< as last logged
};

/// 0: no subscription. Changing the count closes the connection, so an open one is kept while
/// messages are in flight.
std::uint32_t acknowledging_consumer::prefetch() {
  if (delivers() && intake_.may_subscribe()) prefetch_ = queue_.spec.max_in_flight;
  else if (in_flight_ == 0 || !connection_.is_open()) prefetch_ = 0;
  return prefetch_;
}

void acknowledging_consumer::poll() {
  broker_window::actions next = connection_.advance(prefetch());
  if (!next.trouble.empty() && !std::exchange(fails_, true))
    log(bridge_.owner, log_level::warning, "cannot consume from the broker",
        {{"queue", queue_.spec.id}, {"why", next.trouble}});
  if (connection_.is_open()) fails_ = false;
  if (!next.warning.empty())
    log(bridge_.owner, log_level::warning, next.warning, {{"queue", queue_.spec.id}});
  if (next.lost) intake_.connection_lost();
  log_suspension();
  for (event_broker::taken& t : next.events) {
    if (!t.again && t.with.enqueued_ms > 0)
      queue_.observe_delay(bridge_.wall_ms() - t.with.enqueued_ms);
    if (const std::uint64_t tag = t.tag; !intake_.receive(std::move(t)))
      connection_.acknowledge(tag);
  }
  if (delivers())
    for (broker_intake::message& m : intake_.take_ready()) deliver(std::move(m));
  connection_.wait(bridge_.waker());
}

void acknowledging_consumer::log_suspension() {
  const bool suspended = !intake_.may_subscribe();
  if (std::exchange(suspended_, suspended) == suspended) return;
  log(bridge_.owner, suspended ? log_level::warning : log_level::info,
      suspended ? "consuming from the broker is suspended until the store accepts the messages "
                  "already received"
                : "consuming from the broker is resumed",
      {{"queue", queue_.spec.id}});
}

void acknowledging_consumer::deliver(broker_intake::message&& m) {
  const trace_scope scope{bridge_.trace_origin(m.with)};
  request* const event = bridge_.codec.decode(message_in(m));
  if (!event) return move_undecodable_to_store(std::move(m));
  // It may have killed its last consumer, and the partitions detect poison messages.
  if (m.again) {
    destroy(event);
    return move_to_store(std::move(m));
  }
  ++in_flight_;
  bridge_.deliver(event, {}, {}, std::min(queue_.spec.attempt_timeout, max_attempt_timeout).count(),
                  [this, m = std::move(m)](const result<void>& handled) mutable {
                    --in_flight_;
                    if (handled) {
                      queue_.count_handled(bridge_.here.now());
                      return acknowledge(m);
                    }
                    const error& why = handled.error();
                    // A message that has waited too long also goes to the store, before the broker
                    // takes it back.
                    if (!why.not_executed() || !is_consumer_unavailable(why.code()) ||
                        why.code() == errc::expired)
                      return move_to_store(std::move(m));
                    intake_.retry(std::move(m));  // at the next poll
                  });
}

void acknowledging_consumer::acknowledge(broker_intake::message& m) {
  if (intake_.finish(m)) connection_.acknowledge(m.tag);
}

/// The request has no timeout: a write that timed out would still be committed later, and each
/// repeat would add a copy.
void acknowledging_consumer::move_to_store(broker_intake::message&& m) {
  if (!intake_.begin_write(m)) return;
  ++in_flight_;
  const std::string body = m.body;
  const trace_scope scope{bridge_.trace_origin(m.with)};
  bridge_.codec.store(bridge_.here, bridge_.partitions.get(), body, longest_wait.count(),
                      [this, m = std::move(m)](const result<done>& stored) mutable {
                        --in_flight_;
                        if (stored) return acknowledge(m);
                        // If the queue is full or the message too large, the consumer gets it
                        // again.
                        m.again = stored.error().code() != errc::limit;
                        const auto fields = bridge_.codec.stored_fields(message_in(m));
                        if (!fields || !check_size(counted_size(*fields), nullptr))
                          intake_.release(m);
                        intake_.retry(std::move(m));
                      });
}

void acknowledging_consumer::move_undecodable_to_store(broker_intake::message&& m) {
  if (!intake_.begin_write(m)) return;
  ++in_flight_;
  queue_stray message = stray_in(message_in(m));
  const trace_scope scope{bridge_.trace_origin(m.with)};
  bridge_.store_undecoded(std::move(message), longest_wait.count(),
                          [this, m = std::move(m)](const result<done>& stored) mutable {
                            --in_flight_;
                            if (stored) return acknowledge(m);
                            if (stored.error().code() != errc::invalid)
                              return intake_.retry(std::move(m));
                            intake_.release(m);
                            log(bridge_.owner, log_level::warning,
                                "an undecodable message cannot be stored and stays on the broker",
                                {{"queue", queue_.spec.id}, {"why", stored.error().message()}});
                          });
}

std::unique_ptr<broker_consumer> make_acknowledging_consumer(const bridge_context& bridge,
                                                             std::shared_ptr<event_broker> from) {
  return std::make_unique<acknowledging_consumer>(bridge, std::move(from));
}

}  // namespace coppice::detail
