// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/pulse_private.hpp>

#include <algorithm>

namespace coppice::command {

void pulse::begin(time_point now) {
  last_poll_ = now;
  silent_ = {};
  since_heartbeat_.reset();
  ask();
}

void pulse::ask() {
  connection_ = store::framed_connection{store::dial(socket_)};
  connection_.put(store::hello{store::protocol, "coppice up"});
  connection_.send();
}

bool pulse::beats(time_point now) {
  const auto elapsed =
      std::min<std::chrono::steady_clock::duration>(now - last_poll_, 2 * poll_interval);
  last_poll_ = now;
  silent_ += elapsed;
  if (since_heartbeat_) *since_heartbeat_ += elapsed;
  if (is_frozen()) return false;
  if (silent_ < std::chrono::seconds{1}) return true;  // a greeting can cost the store a flush
  connection_.receive();
  if (store::welcome back; connection_.get(back) || !connection_.is_open()) {
    silent_ = {};
    ask();
  }
  return silent_ < timeout;
}

}  // namespace coppice::command
