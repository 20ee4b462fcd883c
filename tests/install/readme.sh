#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# readme.sh COMPILER FLAGS PC-FOLDER README FOLDER: the program of the README compiles as it is pasted,
# against the installed package, and prints what the README shows.
set -eu
compiler=$1 flags=$2 readme=$4 folder=$5
export PKG_CONFIG_PATH=$3
mkdir -p "$folder"

# Its blocks, in their order: the program, what it prints, its tree.
block() {
  awk -v wanted="$1" '
    /^<!-- from examples\/first\/first.cpp -->$/ { here = 1; next }
    /^```/ && here { inside = !inside; blocks += inside; next }
    inside && blocks == wanted' "$readme"
}
block 1 >"$folder/program.cpp"
# shellcheck disable=SC2046,SC2086 # lists of flags
"$compiler" -std=c++20 $flags $(pkg-config --cflags coppice) "$folder/program.cpp" \
  $(pkg-config --libs coppice) -o "$folder/program"

"$folder/program" 2>"$folder/log" >"$folder/printed"
diff <(block 2) "$folder/printed"
# How much was handled at that moment may differ.
mask() { sed -E 's/\b(waiting|handled) [0-9]+/\1 N/g'; }
"$folder/program" --tree 2>>"$folder/log" | mask >"$folder/printed"
diff <({ block 2 && block 3; } | mask) "$folder/printed"
