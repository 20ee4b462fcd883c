// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <string_view>

namespace coppice {

/// Writes to standard error for at most 500 ms, so that a full, unread pipe cannot prevent the
/// process from exiting. Text not written by then is dropped.
inline void last_words(std::string_view text) noexcept {
  using std::chrono::steady_clock;
  const auto until = steady_clock::now() + std::chrono::milliseconds{500};
  while (!text.empty()) {
    const auto left =
        std::chrono::duration_cast<std::chrono::milliseconds>(until - steady_clock::now());
    if (left.count() <= 0) return;
    pollfd room{STDERR_FILENO, POLLOUT, 0};
    if (::poll(&room, 1, static_cast<int>(left.count())) < 0 && errno == EINTR) continue;
    if (!(room.revents & POLLOUT)) return;
    // A writable pipe accepts PIPE_BUF bytes without blocking.
    const auto written = ::write(STDERR_FILENO, text.data(), text.substr(0, PIPE_BUF).size());
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

}  // namespace coppice
