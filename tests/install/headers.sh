#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# headers.sh COMPILER INCLUDE-FOLDER PAGE CAF-INCLUDE-FOLDER: every installed header, and every header
# that the page lists, compiles in one source file.
set -euo pipefail
cd "$2/coppice"
caf=()
[ "$4" = /usr/include ] || caf=(-isystem "$4")  # which must stay behind the standard library's folders
{
  sed -n '/^## Headers/,/^## /p' "$3" | grep -oE '`[a-z][a-z_/]*[.]hpp`' | tr -d '`'
  find . -name '*.hpp' -printf '%P\n'
} | sort -u | sed 's,.*,#include <coppice/&>,' |
  "$1" -std=c++20 -fsyntax-only -Wall -Wextra -Werror -I "$2" "${caf[@]}" -x c++ -
