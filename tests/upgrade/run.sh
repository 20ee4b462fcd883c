#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Tests upgrades and rollbacks between a real build of commit 6398330 and the current tree.
# upgrade.py describes the scenarios.
#
# Usage: run.sh BUILD_DIRECTORY [SCENARIO]
#   BUILD_DIRECTORY     a release build of the current tree; its libraries are brought up to date
#   COPPICE_OLD_PREFIX  an installation of 6398330; by default one is built in build/upgrade
# Exits with 77 (skipped) if 6398330 has to be built and is not in this clone.
set -euo pipefail
commit=63983301b2c56fcd501a2ee8773d9220ffd68566
build=$(realpath -e "${1:?usage: run.sh BUILD_DIRECTORY [SCENARIO]}")
root=$(realpath "$(dirname "$0")/../..")
work=$root/build/upgrade
old=$(realpath -m "${COPPICE_OLD_PREFIX:-$work/$commit}")
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}
mkdir -p "$work"

quietly() { "$@" >"$work/build.log" 2>&1 || { tail -n 40 "$work/build.log" && exit 1; }; }

build_old_release() {
  local source=$work/source
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: commit ${commit:0:7} is not in this clone; fetch it, or set COPPICE_OLD_PREFIX"
    exit 77
  fi
  echo "Building ${commit:0:7}; later runs reuse it"
  rm -rf "$source"
  mkdir "$source"
  git -C "$root" archive "$commit" | tar -x -C "$source"
  quietly cmake -S "$source" --preset release -DCOPPICE_EXAMPLES=OFF -DCOPPICE_BENCH=OFF \
    -DCMAKE_CXX_FLAGS_RELEASE=-O1 -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=8
  quietly cmake --build "$source/build/release" --parallel "$jobs"
  # The rename keeps an interrupted installation from being reused.
  quietly cmake --install "$source/build/release" --prefix "$source/installed"
  mv "$source/installed" "$old"
  rm -rf "$source"
}

compile() {  # compile NAME PREFIX FLAG...
  local program=$work/$1 package flags libraries
  package=$(find "$2" -name coppice.pc -print -quit)
  [ -n "$package" ] || { echo "$2 is not an installation of Coppice" && exit 1; }
  read -ra flags < <(pkg-config --cflags "$package")
  read -ra libraries < <(pkg-config --libs "$package")
  quietly "$(command -v ccache || echo env)" "${CXX:-g++}" -std=c++20 -Wall -Wextra -Werror \
    "${flags[@]}" "${@:3}" -c "$root/tests/upgrade/service.cpp" -o "$program.o"
  quietly "${CXX:-g++}" "$program.o" "${libraries[@]}" -o "$program"
}

[ -n "${COPPICE_OLD_PREFIX:-}" ] || [ -d "$old" ] || build_old_release
rm -rf "$work/current"
quietly cmake --build "$build" --parallel "$jobs" \
  --target coppice_{command,runtime_testing,etcd,postgresql,rabbitmq,kafka}
quietly cmake --install "$build" --prefix "$work/current"
compile service-old "$old"
compile service-current "$work/current"
compile service-appended "$work/current" -DAPPENDED_FIELD
if [ $# -eq 1 ]; then
  quietly cmake --build "$build" --parallel "$jobs" --target tickets
  "$root/tests/examples/reconfigure.sh" "$build" --old-coppice "$old/bin/coppice" --only old_up
fi
PYTHONPATH=$root/tests/examples exec python3 -B -u "$root/tests/upgrade/upgrade.py" \
  "$work" "$old/bin/coppice" "$work/current/bin/coppice" "${@:2}"
