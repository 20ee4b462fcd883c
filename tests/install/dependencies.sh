#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# dependencies.sh CMAKE COMPILER SOURCE_DIR CCTZ_LIBRARY BACKTRACE_LIBRARY BACKTRACE_HEADER: one error names
# all missing libraries, and libraries in a private prefix are the ones that are linked. Compiles nothing.
set -u
cmake=$1 compiler=$2 source=$3
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
configure() {
  "$cmake" --fresh -G Ninja -S "$source" -B "$scratch/build" -DCMAKE_CXX_COMPILER="$compiler" \
    -DCOPPICE_{TESTS,BENCH,EXAMPLES}=OFF "$@" 2>&1
}
contains() {  # contains TEXT PART...
  local part
  for part in "${@:2}"; do
    [[ $1 == *"$part"* ]] || { printf '"%s" is missing from:\n%s\n' "$part" "$1" && exit 1; }
  done
}

output=$(configure -DCMAKE_DISABLE_FIND_PACKAGE_{spdlog,Cctz}=ON) &&
  { echo "the project was configured without spdlog and cctz" && exit 1; }
contains "$output" '  spdlog' '  cctz' docs/platforms.md
[[ $output != *CLI11* ]] || { echo "an installed library is listed as missing: $output" && exit 1; }

prefix=$scratch/prefix
mkdir -p "$prefix"/{lib,include} && cp "$4" "$5" "$prefix/lib/" && cp "$6" "$prefix/include/" || exit 1
output=$(configure -DCMAKE_PREFIX_PATH="$prefix") || { echo "$output" && exit 1; }
libraries=("$prefix/lib/${4##*/}" "$prefix/lib/${5##*/}")
contains "$(ninja -C "$scratch/build" -t commands -s runtime/coppice)" "${libraries[@]}"
contains "$(grep ^Libs: "$scratch/build/coppice.pc")" "${libraries[@]}"
