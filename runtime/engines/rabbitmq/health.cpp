// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/health_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

rabbitmq_health::rabbitmq_health(std::size_t servers)
    : failures_for_outage_(std::max<std::size_t>(servers, 2)) {}

void rabbitmq_health::connected() {
  has_connected_ = true;
  connect_failures_ = 0;
}

void rabbitmq_health::connect_failed(std::string reason) {
  connect_error_ = std::move(reason);
  if (++connect_failures_ >= failures_for_outage_) unblocked();
}

void rabbitmq_health::blocked(std::string reason) { alarm_ = std::move(reason); }

void rabbitmq_health::unblocked() {
  if (!alarm_.empty()) abandoned_ = 0;
  alarm_.clear();
}

void rabbitmq_health::publish_confirmed() {
  abandoned_ = 0;
  rejecting_ = false;
  full_length_ = 0;
}

void rabbitmq_health::publish_rejected(time_point now) {
  if (full_length_ > 0 || now < full_until_) full_until_ = now + hold_time;
  rejecting_ = true;
  rejected_at_ = now;
  full_length_ = 0;
}

void rabbitmq_health::publishes_abandoned(time_point now) {
  ++abandoned_;
  abandoned_at_ = now;
}

void rabbitmq_health::queue_length(std::uint32_t ready) {
  if (!rejecting_) return;
  if (ready == 0 || ready < full_length_) {
    rejecting_ = false;
    full_length_ = 0;
  } else if (full_length_ == 0) {
    full_length_ = ready;
    full_until_ = rejected_at_ + hold_time;
    abandoned_ = 0;
  }
}

std::optional<rabbitmq_health::status> rabbitmq_health::current(time_point now) const {
  using enum store::availability;
  if (connect_failures_ >= failures_for_outage_) return status{unreachable, connect_error_};
  if (!has_connected_) return std::nullopt;
  if (!alarm_.empty()) return status{full, alarm_};
  if (full_length_ > 0 || now < full_until_)
    return status{
        full, "RabbitMQ rejects publishes to the queue; check its consumers and its length limit"};
  if (abandoned_ >= failures_for_outage_ && now < abandoned_at_ + hold_time)
    return status{
        unreachable,
        "RabbitMQ confirms no publishes; check that a majority of the queue's replicas is running"};
  return status{};
}

}  // namespace coppice::detail
