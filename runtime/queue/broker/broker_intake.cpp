// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_intake.hpp>

#include <algorithm>
#include <functional>

namespace coppice::detail {

broker_intake::identity broker_intake::identity_of(const event_broker::taken& m) {
  return {m.id, std::hash<std::string>{}(m.body)};
}

bool broker_intake::receive(event_broker::taken delivery) {
  if (delivery.again) {
    const auto known =
        std::find(unacknowledged_.begin(), unacknowledged_.end(), identity_of(delivery));
    if (known != unacknowledged_.end()) {
      unacknowledged_.erase(known);
      return false;
    }
  }
  ready_.push_back({std::move(delivery), connection_});
  return true;
}

bool broker_intake::begin_write(message& m) {
  if (!m.awaits_store && m.connection == connection_) {
    m.awaits_store = true;
    ++awaiting_store_;
  }
  return m.awaits_store;
}

void broker_intake::retry(message m) {
  if (m.awaits_store || m.connection == connection_) ready_.push_back(std::move(m));
}

bool broker_intake::finish(message& m) {
  constexpr std::size_t max_remembered = 4'096;  // the redelivery may go to another node
  release(m);
  if (m.connection == connection_) return true;
  if (!m.id.empty()) unacknowledged_.push_back(identity_of(m));
  if (unacknowledged_.size() > max_remembered) unacknowledged_.pop_front();
  return false;
}

void broker_intake::release(message& m) {
  if (!std::exchange(m.awaits_store, false)) return;
  --awaiting_store_;
  if (m.connection != connection_) --orphans_;
}

void broker_intake::connection_lost() {
  ++connection_;
  orphans_ = awaiting_store_;
  std::erase_if(ready_, [](const message& m) { return !m.awaits_store; });
}

}  // namespace coppice::detail
