#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# readme.sh COMPILER FLAGS PC-FOLDER README FOLDER COMMAND: the program of the README compiles as it
# is pasted, against the installed package, and its cluster prints what the README shows.
set -eu
compiler=$1 flags=$2 readme=$4 folder=$5
export PKG_CONFIG_PATH=$3
mkdir -p "$folder"

# Its blocks, in their order: the program, and the commands with their output.
block() {
  awk -v wanted="$1" '
    /^<!-- from examples\/shop\/shop.cpp -->$/ { here = 1; next }
    /^```/ && here { inside = !inside; blocks += inside; next }
    inside && blocks == wanted' "$readme"
}
block 1 >"$folder/program.cpp"
# shellcheck disable=SC2046,SC2086 # lists of flags
"$compiler" -std=c++20 $flags $(pkg-config --cflags coppice) "$folder/program.cpp" \
  $(pkg-config --libs coppice) -o "$folder/program"

block 2 >"$folder/commands"
here=$(dirname "$0")
exec "$here/../harness/run.sh" "$here/readme_commands.py" "$6" "$folder/program" "$folder/commands"
