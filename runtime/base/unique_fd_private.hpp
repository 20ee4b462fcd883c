// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <unistd.h>

#include <utility>

namespace coppice {

/// Owns a file descriptor. A negative number means none.
class unique_fd {
 public:
  explicit unique_fd(int number = -1) noexcept : number_(number) {}
  unique_fd(unique_fd&& other) noexcept : number_(other.release()) {}
  unique_fd& operator=(unique_fd&& other) noexcept {
    reset(other.release());
    return *this;
  }
  ~unique_fd() { reset(); }

  int get() const noexcept { return number_; }
  explicit operator bool() const noexcept { return number_ >= 0; }
  /// Passes ownership to the caller.
  int release() noexcept { return std::exchange(number_, -1); }
  /// Closes the current descriptor and takes ownership of `number`.
  void reset(int number = -1) noexcept {
    if (const int old = std::exchange(number_, number); old >= 0) ::close(old);
  }

 private:
  int number_;
};

}  // namespace coppice
