#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# headers.sh COMPILER INCLUDE-FOLDER PAGE CAF-INCLUDE-FOLDER: every installed header, and every header
# that the page lists, compiles in one source file, and uses no name from foreign_macros.txt.
set -euo pipefail
macros=$(cd "$(dirname "$0")" && pwd)/foreign_macros.txt
cd "$2/coppice"
caf=()
[ "$4" = /usr/include ] || caf=(-isystem "$4")  # which must stay behind the standard library's folders
headers() {
  sed -n '/^## Headers/,/^## /p' "$1" | grep -oE '`[a-z][a-z_/]*[.]hpp`' | tr -d '`'
  find . -name '*.hpp' -printf '%P\n'
}
{
  grep '^#include <caf/' actors/caf/interop.hpp  # CAF's own names are not under test
  # Each macro expands to an invalid token, which also fails in a template that is not instantiated.
  sed '/^#/d; s/^[^ ]* //' "$macros" | tr ' ' '\n' |
    sed -E 's/^(\w+).*/#undef \1\n#define & @/; s/\(\)/(...)/'
  headers "$3" | sort -u | sed 's,.*,#include <coppice/&>,'
} |
  "$1" -std=c++23 -fsyntax-only -Wall -Wextra -Werror -I "$2" "${caf[@]}" -x c++ -
