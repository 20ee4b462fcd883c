#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Tests upgrades and rollbacks between real builds of the releases and the current tree. upgrade.py,
# outbox.py and rows.py describe the scenarios.
#
# Usage: run.sh BUILD_DIRECTORY [SCENARIO | --build-only]
#   BUILD_DIRECTORY  a release build of the current tree; its libraries are brought up to date
# The scenarios mostly wait, so one more than there are processors run at a time.
# A release is built and installed in build/upgrade/COMMIT, unless that folder exists.
# Exits with 77 (skipped) if a release has to be built and is not in this clone.
set -euo pipefail
releases=(6398330 9174f75 2876c72)
recent_releases=("${releases[@]:1}")  # since 0.3, which has the outbox and JSON routes
build=$(realpath -e "${1:?usage: run.sh BUILD_DIRECTORY [SCENARIO | --build-only]}")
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

compile() {  # compile NAME VERSION SOURCE FLAG...
  local program=$work/$1 package flags libraries
  package=$(find "$work/$2" -name coppice.pc -print -quit)
  [ -n "$package" ] || { echo "$work/$2 is not an installation of Coppice" && return 1; }
  read -ra flags < <(pkg-config --cflags "$package")
  read -ra libraries < <(pkg-config --libs "$package")
  "$(command -v ccache || echo env)" "${CXX:-g++}" -std=c++20 -Wall -Wextra -Werror \
    "${flags[@]}" "${@:4}" -c "$root/tests/upgrade/$3" -o "$program.o" &&
    "${CXX:-g++}" "$program.o" "${libraries[@]}" -o "$program"
}

play() {  # play SCRIPT ARGUMENT...
  local output code=0
  output=$(python3 -B -u "$root/tests/upgrade/$1" "$work" "${@:2}" 2>&1) || code=1
  printf -- '-- %s\n%s\n' "$*" "$output"
  return $code
}
deploy_over() {  # deploy_over RELEASE SCENARIO
  "$root/tests/examples/deployments_test.sh" "$build" --old "$work/lockers-$1" --only "$2" |
    sed "s/^/$1: /"
}
reconfigure_under_old_launcher() {
  "$root/tests/examples/reconfigure.sh" "$build" --old-coppice "$work/6398330/bin/coppice" \
    --only old_up
}

# Each element of these arrays is a call of a function above. The longest scenarios come first.
programs=() scenarios=()
if [[ $scenario == '' || $scenario == --build-only || $scenario == rows-* ]]; then
  for version in current "${recent_releases[@]}"; do
    programs+=("compile rows-$version $version rows_service.cpp")
  done
  scenarios+=("play rows.py $scenario")
fi
if [[ $scenario != outbox-* && $scenario != rows-* ]]; then
  programs+=("compile service-appended current service.cpp -DAPPENDED_FIELD")
  for version in current "${releases[@]}"; do
    programs+=("compile service-$version $version service.cpp")
  done
  for release in "${releases[@]}"; do scenarios+=("play upgrade.py $release $scenario"); done
fi
if [[ $scenario == '' || $scenario == --build-only || $scenario == outbox-* ]]; then
  for version in current "${recent_releases[@]}"; do
    programs+=("compile outbox-$version $version outbox_service.cpp")
  done
  for release in "${recent_releases[@]}"; do scenarios+=("play outbox.py $release $scenario"); done
fi
targets=(coppice_{command,runtime_testing,etcd,postgresql,rabbitmq,kafka})
if [[ $scenario == '' || $scenario == --build-only ]]; then
  targets+=(tickets lockers)
  for release in "${recent_releases[@]}"; do
    programs+=("compile lockers-$release $release ../command/lockers/lockers.cpp")
    scenarios+=("deploy_over $release there_and_back" "deploy_over $release bad_builds")
  done
  scenarios+=(reconfigure_under_old_launcher)
fi

export root work build PYTHONPATH=$root/tests/examples
export -f compile play deploy_over reconfigure_under_old_launcher
in_parallel() {  # in_parallel COUNT CALL...: fails if any call fails
  printf '%s\n' "${@:2}" | xargs -d '\n' -n 1 -P "$1" bash -o pipefail -c || exit 1
}

for release in "${releases[@]}"; do [ -d "$work/$release" ] || build_release "$release"; done
rm -rf "$work/current"
quietly cmake --build "$build" --parallel "$jobs" --target "${targets[@]}"
quietly cmake --install "$build" --prefix "$work/current"
in_parallel "$jobs" "${programs[@]}"
[ "$scenario" = --build-only ] || in_parallel $((jobs + 1)) "${scenarios[@]}"
