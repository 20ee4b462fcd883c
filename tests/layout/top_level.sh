#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# top_level.sh ROOT: git tracks nothing unexpected at the top level, such as a program's data.
set -euo pipefail
[ -e "$1/.git" ] || { echo "skipped: $1 is not a git checkout" && exit 77; }
expected=(.ci .clang-format .clang-tidy .gitignore CMakeLists.txt CMakePresets.json LICENSE
  README.md actors bench cmake dev docs examples runtime supervision tests)
found=$(git -C "$1" ls-files | cut -d / -f 1 | sort -u)
diff <(printf '%s\n' "${expected[@]}" | sort) - <<<"$found" ||
  { echo "The top level is fixed: move or remove what is marked with >." && exit 1; }
