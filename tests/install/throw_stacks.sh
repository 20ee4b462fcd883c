#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# throw_stacks.sh COMPILER INCLUDE-DIRECTORY LIBRARY: the library interposes a function of libstdc++
# to capture the stacks of exceptions. Programs must link and run with whatever else does that.
set -eu
compiler=$1 include=$2 library=$3
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
"$compiler" -std=c++23 -fPIC -I "$include" -c "$here/throwing.cpp" "$here/throw_hook.cpp"

# expect OUTPUT LINKER-ARGUMENT...
expect() {
  echo "linking with: ${*:2}"
  "$compiler" throwing.o "${@:2}" -o program
  output=$(./program)
  [ "$output" = "$1" ] || { echo "expected '$1', but got '$output'"; exit 1; }
}

expect "stack" "$library"
expect "stack" "$library" -fsanitize=address
expect "stack" "$library" -fsanitize=thread
expect "hook and stack" throw_hook.o "$library"
expect "hook and stack" throw_hook.o "$library" -fsanitize=address
expect "no stack" "$library" -static-libstdc++
expect "no stack" "$library" -static-libstdc++ -static-libgcc
expect "no stack" "$library" -Wl,--exclude-libs,ALL
