// SPDX-License-Identifier: BSD-3-Clause
// Takes the place of a vendor's library for a hardware security module. A call blocks for 50 ms,
// and fails while the file hsm.down exists.
#include <unistd.h>

#include <string_view>

extern "C" int hsm_sign(const char* text, unsigned* signature) {
  ::usleep(50'000);
  *signature = static_cast<unsigned>(std::hash<std::string_view>{}(text));
  return ::access("hsm.down", F_OK) == 0 ? -1 : 0;
}
