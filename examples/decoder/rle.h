/* SPDX-License-Identifier: BSD-3-Clause */
/* A run-length decoder in C that is deliberately unsafe. Do not use it. */
#pragma once

#include <stdlib.h>

/* "3a2b" gives "aaabb". "900000000a" overflows `output`, and "a" never returns. */
static inline void rle_decode(const char *input, volatile char *output) {
  while (*input) {
    char *letter;
    long count = strtol(input, &letter, 10);
    if (letter != input) input = letter + 1;
    while (count-- > 0) *output++ = *letter;
  }
  *output = 0;
}
