#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Tests upgrades and rollbacks between real builds of the releases and the current tree. upgrade.py,
# outbox.py and rows.py describe the scenarios.
#
# Usage: run.sh BUILD_DIRECTORY [SCENARIO]
#   BUILD_DIRECTORY  a release build of the current tree; its libraries are brought up to date
# A release is built and installed in build/upgrade/COMMIT, unless that folder exists.
# Exits with 77 (skipped) if a release has to be built and is not in this clone.
set -euo pipefail
releases=(6398330 9174f75 2876c72)
recent_releases=("${releases[@]:1}")  # since 0.3, which has the outbox and JSON routes
build=$(realpath -e "${1:?usage: run.sh BUILD_DIRECTORY [SCENARIO]}")
scenario=${2:-}
root=$(realpath "$(dirname "$0")/../..")
work=$root/build/upgrade
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}
mkdir -p "$work"

quietly() { "$@" >"$work/build.log" 2>&1 || { tail -n 40 "$work/build.log" && exit 1; }; }

build_release() {  # build_release COMMIT
  local commit=$1 source=$work/source
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: commit $commit is not in this clone; fetch it, or install it in $work/$commit"
    exit 77
  fi
  echo "Building $commit; later runs reuse it"
  rm -rf "$source"
  mkdir "$source"
  git -C "$root" archive "$commit" | tar -x -C "$source"
  quietly cmake -S "$source" --preset release -DCOPPICE_EXAMPLES=OFF -DCOPPICE_BENCH=OFF \
    -DCMAKE_CXX_FLAGS_RELEASE=-O0 -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=8
  quietly cmake --build "$source/build/release" --parallel "$jobs"
  # The rename keeps an interrupted installation from being reused.
  quietly cmake --install "$source/build/release" --prefix "$source/installed"
  mv "$source/installed" "$work/$commit"
  rm -rf "$source"
}

compile() {  # compile NAME PREFIX SOURCE FLAG...
  local program=$work/$1 package flags libraries
  package=$(find "$2" -name coppice.pc -print -quit)
  [ -n "$package" ] || { echo "$2 is not an installation of Coppice" && exit 1; }
  read -ra flags < <(pkg-config --cflags "$package")
  read -ra libraries < <(pkg-config --libs "$package")
  quietly "$(command -v ccache || echo env)" "${CXX:-g++}" -std=c++20 -Wall -Wextra -Werror \
    "${flags[@]}" "${@:4}" -c "$root/tests/upgrade/$3" -o "$program.o"
  quietly "${CXX:-g++}" "$program.o" "${libraries[@]}" -o "$program"
}

for release in "${releases[@]}"; do [ -d "$work/$release" ] || build_release "$release"; done
rm -rf "$work/current"
quietly cmake --build "$build" --parallel "$jobs" \
  --target coppice_{command,runtime_testing,etcd,postgresql,rabbitmq,kafka}
quietly cmake --install "$build" --prefix "$work/current"
export PYTHONPATH=$root/tests/examples
failed=0

if [ -z "$scenario" ]; then
  quietly cmake --build "$build" --parallel "$jobs" --target tickets
  "$root/tests/examples/reconfigure.sh" "$build" --old-coppice "$work/6398330/bin/coppice" \
    --only old_up || failed=1
fi
if [[ $scenario != outbox-* && $scenario != rows-* ]]; then
  compile service-current "$work/current" service.cpp
  compile service-appended "$work/current" service.cpp -DAPPENDED_FIELD
  for release in "${releases[@]}"; do
    echo "-- $release"
    compile "service-$release" "$work/$release" service.cpp
    python3 -B -u "$root/tests/upgrade/upgrade.py" "$work" "$release" ${scenario:+"$scenario"} ||
      failed=1
  done
fi
if [[ -z $scenario || $scenario == outbox-* ]]; then
  compile outbox-current "$work/current" outbox_service.cpp
  for release in "${recent_releases[@]}"; do
    echo "-- $release"
    compile "outbox-$release" "$work/$release" outbox_service.cpp
    python3 -B -u "$root/tests/upgrade/outbox.py" "$work" "$release" ${scenario:+"$scenario"} ||
      failed=1
  done
fi
if [[ -z $scenario || $scenario == rows-* ]]; then
  compile rows-current "$work/current" rows_service.cpp
  for release in "${recent_releases[@]}"; do
    compile "rows-$release" "$work/$release" rows_service.cpp
  done
  python3 -B -u "$root/tests/upgrade/rows.py" "$work" ${scenario:+"$scenario"} || failed=1
fi
if [ -z "$scenario" ]; then
  quietly cmake --build "$build" --parallel "$jobs" --target lockers
  for release in "${recent_releases[@]}"; do
    echo "-- $release"
    compile "lockers-$release" "$work/$release" ../command/lockers/lockers.cpp
    for name in there_and_back bad_builds; do
      "$root/tests/examples/deployments_test.sh" "$build" --old "$work/lockers-$release" \
        --only $name || failed=1
    done
  done
fi
exit $failed
