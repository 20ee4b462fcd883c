// SPDX-License-Identifier: BSD-3-Clause
// Simulates a vendor's library for a hardware security module. A call blocks for 50 ms, and fails
// while the file hsm.down exists.
#include "hsm.hpp"

#include <unistd.h>

#include <cstddef>
#include <functional>
#include <string_view>

extern "C" int hsm_sign(const char* text, unsigned* signature) {
  ::usleep(50'000);

  const bool is_down = ::access("hsm.down", F_OK) == 0;
  if (is_down) {
    return -1;
  }

  const std::size_t hash = std::hash<std::string_view>{}(text);
  *signature = static_cast<unsigned>(hash);
  return 0;
}
