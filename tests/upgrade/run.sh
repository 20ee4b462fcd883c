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
releases=(6398330 9174f75)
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
current=$work/current/bin/coppice
failed=0

if [ -z "$scenario" ]; then
  quietly cmake --build "$build" --parallel "$jobs" --target tickets
  "$root/tests/examples/reconfigure.sh" "$build" --old-coppice "$work/6398330/bin/coppice" \
    --only old_up || failed=1
fi
if [[ $scenario != outbox-* && $scenario != rows ]]; then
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
  compile outbox-9174f75 "$work/9174f75" outbox_service.cpp
  python3 -B -u "$root/tests/upgrade/outbox.py" "$work/9174f75/bin/coppice" "$work/outbox-9174f75" \
    "$current" "$work/outbox-current" ${scenario:+"$scenario"} || failed=1
fi
if [[ -z $scenario || $scenario == rows ]]; then
  compile rows-current "$work/current" rows_service.cpp
  compile rows-9174f75 "$work/9174f75" rows_service.cpp
  python3 -B -u "$root/tests/upgrade/rows.py" "$current" "$work"/rows-{9174f75,current} || failed=1
fi
if [ -z "$scenario" ]; then
  compile lockers-9174f75 "$work/9174f75" ../command/lockers/lockers.cpp
  quietly cmake --build "$build" --parallel "$jobs" --target lockers
  for name in there_and_back bad_builds; do
    "$root/tests/examples/deployments_test.sh" "$build" --old "$work/lockers-9174f75" \
      --only $name || failed=1
  done
fi
exit $failed
