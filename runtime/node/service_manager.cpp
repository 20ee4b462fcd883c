// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/service_manager_private.hpp>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <utility>

namespace coppice {

namespace {

/// Reads and unsets an environment variable. Call it only before other threads start.
std::string taken(const char* name) {
  // NOLINTBEGIN(concurrency-mt-unsafe)
  const char* const found = std::getenv(name);
  std::string value = found ? found : "";
  ::unsetenv(name);
  // NOLINTEND(concurrency-mt-unsafe)
  return value;
}

}  // namespace

service_manager::service_manager() : socket_(taken("NOTIFY_SOCKET")) {
  const std::string watched = taken("WATCHDOG_PID");
  const std::string time = taken("WATCHDOG_USEC");
  if (watched.empty() || watched == std::to_string(::getpid()))
    watchdog_time_ = std::chrono::microseconds{std::strtoll(time.c_str(), nullptr, 10)};
}

void service_manager::tell(std::string_view what) const {
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  if (socket_.empty() || socket_.size() >= sizeof to.sun_path) return;
  socket_.copy(to.sun_path, socket_.size());
  if (to.sun_path[0] == '@') to.sun_path[0] = '\0';  // abstract socket
  const int from = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size());
  ::sendto(from, what.data(), what.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
           reinterpret_cast<const sockaddr*>(&to), size);
  ::close(from);
}

void service_manager::ready(std::string_view status) const {
  tell("READY=1\nSTATUS=" + std::string{status});
}

void service_manager::extend_start() const { tell("EXTEND_TIMEOUT_USEC=30000000"); }

void service_manager::stopping(std::chrono::milliseconds time_left) const {
  const std::chrono::microseconds time = time_left + std::chrono::seconds{10};
  const std::string extension = "\nEXTEND_TIMEOUT_USEC=" + std::to_string(time.count());
  tell("STOPPING=1\nSTATUS=stopping" + (time_left.count() > 0 ? extension : ""));
}

service_manager::watchdog::watchdog(const service_manager& to, std::function<bool()> lives) {
  if (to.socket_.empty() || to.watchdog_time_.count() <= 0) return;
  thread_ = std::thread{[this, &to, lives = std::move(lives)] {
    constexpr std::chrono::microseconds poll_interval = std::chrono::milliseconds{100};
    const auto between = to.watchdog_time_ / 3;
    auto next = std::chrono::steady_clock::now();
    while (!over_) {
      if (std::chrono::steady_clock::now() >= next) {
        if (lives()) to.tell("WATCHDOG=1");
        next += between;
      }
      std::this_thread::sleep_for(std::min(poll_interval, between));
    }
  }};
}

service_manager::watchdog::~watchdog() {
  over_ = true;
  if (thread_.joinable()) thread_.join();
}

}  // namespace coppice
