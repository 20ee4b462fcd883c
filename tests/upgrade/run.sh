#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Tests the upgrade from a real build of the previous release. The scripts below describe the scenarios.
#
# Usage: run.sh BUILD_DIRECTORY [SCRIPT [SCENARIO] | --build-only]
#   BUILD_DIRECTORY  a build of the current tree; its libraries are brought up to date
# The scripts mostly wait, so they run at the same time.
# The release is built and installed in build/upgrade/COMMIT, unless that folder exists.
# Exits with 77 (skipped) if the release has to be built and is not in this clone.
set -euo pipefail
build=$(realpath -e "${1:?usage: run.sh BUILD_DIRECTORY [SCRIPT [SCENARIO] | --build-only]}")
scripts=(full_stop.py refusals.py appended_field.py)
root=$(realpath "$(dirname "$0")/../..")
# shellcheck source=tests/upgrade/releases.sh
source "$root/tests/upgrade/releases.sh"
work=$root/build/upgrade
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}
mkdir -p "$work"

quietly() { "$@" >"$work/build.log" 2>&1 || { tail -n 40 "$work/build.log" && exit 1; }; }

build_release() {
  local commit=$release_commit source=$work/source
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: commit $commit is not in this clone; fetch it, or install it in $work/$commit"
    exit 77
  fi
  echo "Building release $release; later runs reuse it"
  rm -rf "$source"
  mkdir "$source"
  git -C "$root" archive "$commit" | tar -x -C "$source"
  quietly cmake -S "$source" --preset release -DCOPPICE_EXAMPLES=OFF -DCOPPICE_BENCH=OFF \
    -DCMAKE_CXX_COMPILER="$release_compiler" -DCMAKE_CXX_FLAGS_RELEASE=-O0
  quietly cmake --build "$source/build/release" --parallel "$jobs"
  # The rename keeps an interrupted installation from being reused.
  quietly cmake --install "$source/build/release" --prefix "$source/installed"
  mv "$source/installed" "$work/$commit"
  rm -rf "$source"
}

compile() {  # compile NAME INSTALLATION FLAG...
  local program=$work/service-$1 package flags libraries
  package=$(find -H "$work/$2" -name coppice.pc -print -quit)
  [ -n "$package" ] || { echo "$work/$2 is not an installation of Coppice" && return 1; }
  read -ra flags < <(pkg-config --cflags "$package")
  read -ra libraries < <(pkg-config --libs "$package")
  "$(command -v ccache || echo env)" "${CXX:-g++}" -std=c++23 -Wall -Wextra -Werror \
    "${flags[@]}" "${@:3}" -c "$root/tests/upgrade/service.cpp" -o "$program.o" &&
    "${CXX:-g++}" "$program.o" "${libraries[@]}" -o "$program"
}

play() {  # play SCRIPT [SCENARIO]
  local output code=0
  output=$("$root/tests/harness/run.sh" "$root/tests/upgrade/$1" "$work" "${@:2}" 2>&1) || code=1
  printf -- '-- %s\n%s\n' "$*" "$output"
  return $code
}

export root work
export -f compile play
in_parallel() {  # in_parallel COUNT CALL...: fails if any call fails
  printf '%s\n' "${@:2}" | xargs -d '\n' -n 1 -P "$1" bash -o pipefail -c || exit 1
}

[ -d "$work/$release_commit" ] || build_release
ln -sfn "$release_commit" "$work/released"
rm -rf "$work/current"
quietly cmake --build "$build" --parallel "$jobs" \
  --target coppice_{command,runtime_testing,shared_testing,etcd,postgresql,rabbitmq,kafka}
quietly cmake --install "$build" --prefix "$work/current"
in_parallel "$jobs" "CXX=$release_compiler compile released released -std=c++20" 'compile current current' \
  'compile appended current -DAPPENDED_FIELD'
[ "${2:-}" != --build-only ] || exit 0

etcd_root=$("$root/cmake/unpacked.sh" "$work/servers" /usr/bin/etcd etcd-server)
PATH=$etcd_root/usr/bin:$PATH
if [ $# -gt 1 ]; then play "${@:2}"; else in_parallel ${#scripts[@]} "${scripts[@]/#/play }"; fi
