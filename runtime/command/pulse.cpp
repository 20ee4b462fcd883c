// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/pulse_private.hpp>

#include <coppice/runtime/node/process_list_private.hpp>

#include <algorithm>

namespace coppice::command {

bool pulse::has_busy_thread(int process) {
  const auto threads = detail::list_processes("/proc/" + std::to_string(process) + "/task");
  return threads.empty() || std::ranges::any_of(threads, [](const detail::listed_process& each) {
           return each.state == 'R' || each.state == 'D';
         });
}

/// One look is not enough: the heartbeat thread may just have run, and its signal not been read.
std::optional<std::chrono::seconds> pulse::frozen_for() const noexcept {
  if (since_heartbeat_ < (idle_polls_ >= 2 ? idle_heartbeat_timeout : heartbeat_timeout))
    return std::nullopt;
  return std::chrono::floor<std::chrono::seconds>(since_heartbeat_.value_or(timeout));
}

void pulse::begin(time_point now) {
  last_poll_ = now;
  silent_ = {};
  since_heartbeat_.reset();
  idle_polls_ = 0;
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
  idle_polls_ = since_heartbeat_ > 2 * poll_interval && !is_busy_() ? idle_polls_ + 1 : 0;
  if (frozen_for()) return false;
  if (silent_ < std::chrono::seconds{1}) return true;  // a greeting can cost the store a flush
  connection_.receive();
  if (store::welcome back; connection_.get(back) || !connection_.is_open()) {
    silent_ = {};
    ask();
  }
  return silent_ < timeout;
}

}  // namespace coppice::command
