// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <unistd.h>

namespace coppice {

/// Owns a file descriptor and closes it on destruction.
struct descriptor {
  explicit descriptor(int n) noexcept : number(n) {}
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  ~descriptor() { close(); }
  void close() noexcept {
    if (number >= 0) ::close(number);
    number = -1;
  }
  int number;
};

}  // namespace coppice
