// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/escaping_stream.hpp>

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>

namespace coppice::command {

/// One line on standard error that is redrawn in place, if that is a terminal.
class progress_line {
 public:
  explicit progress_line(std::ostream& err)
      : err_(escaping_stream::unescaped(err)),
        visible_(&err_ == &std::cerr && ::isatty(STDERR_FILENO)) {}

  bool is_visible() const noexcept { return visible_; }
  void show(const std::string& text) {
    if (visible_) err_ << "\r\033[K" + text << std::flush;
  }
  void copied(std::uint64_t done, std::uint64_t total, const char* unit) {
    const auto now = std::chrono::steady_clock::now();
    if (done == 0 || now < redraw_at_) return;
    redraw_at_ = now + std::chrono::milliseconds{100};
    show("copied " + std::to_string(done) + " of " + std::to_string(std::max(done, total)) + ' ' +
         unit);
  }
  void clear() { show({}); }
  void warn(const std::string& text) {
    clear();
    err_ << "warning: " << text << '\n';
  }

 private:
  std::ostream& err_;
  const bool visible_;
  std::chrono::steady_clock::time_point redraw_at_{};
};

}  // namespace coppice::command
