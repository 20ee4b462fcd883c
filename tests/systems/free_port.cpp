// SPDX-License-Identifier: BSD-3-Clause
// Prints a leased port, for ports_test.sh.
#include <cstdio>

#include "ports.hpp"

int main() try {
  std::printf("%d\n", test_ports::free_port());
} catch (const std::runtime_error& e) {
  std::fprintf(stderr, "%s\n", e.what());
  return 1;
}
