#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# `./dev bench builds COMMIT first|rebuilds`: the CPU time of what users build, at HEAD and at COMMIT.
# bench/README.md describes the rows.
set -euo pipefail
export LC_ALL=C
root=$(realpath "$(dirname "$0")/..")
if [[ $# -ne 2 || ! $2 =~ ^(first|rebuilds)$ ]] ||
  ! git -C "$root" rev-parse --quiet --verify "$1^{commit}" >/dev/null; then
  echo "usage: ./dev bench builds COMMIT first|rebuilds" >&2
  exit 2
fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir ours other
git -C "$root" archive HEAD | tar -x -C ours
git -C "$root" archive "$1" | tar -x -C other

# Runs a command in the folder of a side, and appends its CPU and wall seconds to SIDE.ROW.
timed() {  # timed SIDE ROW COMMAND...
  local TIMEFORMAT='%U %S %R'
  { time (cd "$1" && "${@:3}" >../log 2>&1); } 2>>"$1.$2" || { tail -n 40 log >&2 && return 1; }
}
median() { sort -n | awk '{ x[NR] = $1 } END { print (x[int((NR + 1) / 2)] + x[int(NR / 2) + 1]) / 2 }'; }
cpu_seconds() { awk '{ print $1 + $2 }' "$1" | median; }
wall_seconds() { awk '{ print $3 }' "$1" | median; }
report() {  # report ROW [TARGET]
  awk -v row="$1" -v target="${2:-}" -v ours="$(cpu_seconds "ours.$1")" \
    -v other="$(cpu_seconds "other.$1")" -v wall="$(wall_seconds "ours.$1")" 'BEGIN {
      printf "%-16s %7.2f against %7.2f CPU s, ratio %.2f; %.1f s elapsed", row, ours, other, ours / other, wall
      print target == "" ? "" : "; target " target (ours / other > target ? ": MISSED" : "") }'
}

first_commands() {
  local side row
  for row in demo test; do
    for side in ours other; do CCACHE_DIR=$scratch/$side.cache timed "$side" "$row" ./dev "$row"; done
  done
  for side in ours other; do
    awk '{ user += $1; kernel += $2; wall += $3 } END { print user, kernel, wall }' \
      "$side.demo" "$side.test" >"$side.demo_and_test"
  done
  report demo 0.65
  report test
  report demo_and_test 1
}

# As the manual of that side describes it: before 0.8, without a precompiled header.
# shellcheck disable=SC2046 # lists of flags
build_shop() {
  local fast=()
  export PKG_CONFIG_PATH=$PWD/prefix/lib/pkgconfig
  if [ -e cmake/fast_debug_build.cmake ]; then
    fast=(-g -include all.hpp -Winvalid-pch -fuse-ld=lld)
    echo '#include <coppice/coppice.hpp>' >all.hpp
    [ -e all.hpp.gch ] || g++ -std=c++23 -g $(pkg-config --cflags coppice) all.hpp -o all.hpp.gch
  fi
  g++ -std=c++23 "${fast[@]}" examples/shop/shop.cpp -o shop $(pkg-config --cflags --libs coppice)
}
rebuilds() {
  local side round
  for side in ours other; do
    timed "$side" install ./dev install "$scratch/$side/prefix"
    timed "$side" setup build_shop
    CXX=g++ timed "$side" setup cmake -S examples/starter -B starter -G Ninja \
      -DCMAKE_BUILD_TYPE=Debug -DCMAKE_PREFIX_PATH="$scratch/$side/prefix"
    timed "$side" setup cmake --build starter
  done
  export CCACHE_DISABLE=1
  for round in {1..7}; do
    for side in ours other; do timed "$side" readme build_shop; done
    for side in ours other; do
      sed -i "s/+= a.amount/& + $round/" "$side/examples/starter/starter.cpp"
      timed "$side" starter_handler cmake --build starter
    done
    for side in ours other; do
      sed -i "s/std::int64_t value = 0;/& int field_$round = 0;/" "$side/examples/starter/starter.cpp"
      timed "$side" starter_state cmake --build starter
    done
  done
  report readme 0.5
  report starter_handler 0.65
  report starter_state 0.65
}

if [ "$2" = first ]; then first_commands; else rebuilds; fi
