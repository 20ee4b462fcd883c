#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# `spin_pause` compiles to an instruction on each supported processor, so that no optimiser removes
# a loop around it. Usage: spin_pause.sh SOURCE_DIR
set -euo pipefail
header=${1:?usage: spin_pause.sh SOURCE_DIR}/actors/detail/busy_wait_private.hpp
command -v clang++-22 >/dev/null || { echo "skipped: clang++-22 is not installed"; exit 77; }
for expected in x86_64:pause aarch64:isb; do
  # Only the function is compiled, because the other processor's standard library may be missing.
  code=$({
    sed -n '/^inline void spin_pause/,/^}/p' "$header"
    echo 'void spin() { for (int i = 0; i < 32; ++i) spin_pause(); }'
  } | clang++-22 --target="${expected%:*}-linux-gnu" -std=c++23 -O2 -S -o - -x c++ -)
  grep -qw "${expected#*:}" <<<"$code" || {
    echo "spin_pause has no ${expected#*:} instruction on ${expected%:*}"
    exit 1
  }
done
