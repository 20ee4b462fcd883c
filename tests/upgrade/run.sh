#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Tests upgrades and rollbacks between real builds of the releases and the current tree. upgrade.py,
# channel.py, outbox.py, placement.py, registry.py, rows.py, workflow.py and ../traffic/delivery.py
# describe the scenarios.
#
# Usage: run.sh BUILD_DIRECTORY [--release NUMBER] [SCENARIO | --build-only]
#   BUILD_DIRECTORY  a release build of the current tree; its libraries are brought up to date
#   --release        builds and tests only that release, such as 0.6
# The scenarios mostly wait, so one more than there are processors run at a time.
# A release is built and installed in build/upgrade/COMMIT, unless that folder exists.
# Exits with 77 (skipped) if a release has to be built and is not in this clone.
set -euo pipefail
usage='usage: run.sh BUILD_DIRECTORY [--release NUMBER] [SCENARIO | --build-only]'
build=$(realpath -e "${1:?$usage}")
shift
only_release='' scenario='' build_only=false
while [ $# -gt 0 ]; do
  case $1 in
    --release) only_release=${2:?$usage} && shift ;;
    --build-only) build_only=true ;;
    -*) echo "$usage" >&2 && exit 2 ;;
    *) scenario=$1 ;;
  esac
  shift
done
root=$(realpath "$(dirname "$0")/../..")
# shellcheck source=tests/upgrade/releases.sh
source "$root/tests/upgrade/releases.sh"
harness=$root/tests/harness/run.sh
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
  output=$("$harness" "$root/tests/upgrade/$1" "$work" "${@:2}" 2>&1) || code=1
  printf -- '-- %s\n%s\n' "$*" "$output"
  return $code
}
deploy_over() {  # deploy_over RELEASE SCENARIO
  "$harness" "$root/tests/examples/deployments.py" "$build" --old "$work/lockers-$1" --only "$2" |
    sed "s/^/$1: /"
}
reconfigure_under_old_launcher() {  # reconfigure_under_old_launcher RELEASE
  "$harness" "$root/tests/examples/reconfigure.py" "$build" --old-coppice "$work/$1/bin/coppice" \
    --only old_up
}

commits_from() {  # commits_from FIRST [LAST]: those of the selected releases in that range
  printf '%s\n' "${releases[@]}" | awk -F : -v first="$1:" -v last="${2:-}:" -v only="$only_release:" '
    $1 ":" == first, $1 ":" == last { if (only == ":" || $1 ":" == only) print $2 }'
}

# The keys of `programs` and the elements of `scenarios` are calls of the functions above.
declare -A programs=() needed_commits=()
scenarios=()
plan() {  # plan SCRIPT PROGRAM SOURCE FIRST_RELEASE [LAST_RELEASE]
  local commit
  for commit in $(commits_from "${@:4}"); do
    needed_commits[$commit]=1
    programs["compile $2-current current $3"]=1
    programs["compile $2-$commit $commit $3"]=1
    scenarios+=("play $1 $commit $scenario")
  done
}

# The longest scenarios come first.
if [[ $scenario =~ ^($|activities-|shards-) ]]; then
  plan workflow.py workflow workflow_service.cpp 0.5
fi
case $scenario in
  '') plan rows.py rows rows_service.cpp 0.3 ;;
  rows-0.3) plan rows.py rows rows_service.cpp 0.3 0.3 ;;
  rows-*) plan rows.py rows rows_service.cpp 0.4 ;;
esac
if [[ ! $scenario =~ ^(activities|shards|rows|outbox|channel|placement|registry|traffic)- ]]; then
  programs["compile service-appended current service.cpp -DAPPENDED_FIELD"]=1
  plan upgrade.py service service.cpp 0.2
fi
if [[ $scenario =~ ^($|outbox-) ]]; then plan outbox.py outbox outbox_service.cpp 0.3; fi
if [[ $scenario =~ ^($|channel-) ]]; then plan channel.py channel channel_service.cpp 0.6; fi
if [[ $scenario =~ ^($|placement-) ]]; then plan placement.py placement placement_service.cpp 0.7; fi
if [[ $scenario =~ ^($|registry-) ]]; then plan registry.py registry registry_service.cpp 0.7 0.7; fi
if [[ $scenario =~ ^($|traffic-) ]]; then
  plan ../traffic/delivery.py traffic ../traffic/service.cpp 0.6
fi
targets=(coppice_{command,runtime_testing,shared_testing,etcd,postgresql,rabbitmq,kafka})
if [ -z "$scenario" ]; then
  for commit in $(commits_from 0.3); do
    targets+=(lockers)
    programs["compile lockers-$commit $commit ../command/lockers/lockers.cpp"]=1
    scenarios+=("deploy_over $commit there_and_back" "deploy_over $commit bad_builds")
  done
  for commit in $(commits_from 0.2 0.2); do
    targets+=(tickets)
    scenarios+=("reconfigure_under_old_launcher $commit")
  done
fi
if [ ${#scenarios[@]} -eq 0 ]; then
  echo "there is no scenario ${scenario:+$scenario }for release $only_release" >&2
  exit 2
fi

export root work build harness
export -f compile play deploy_over reconfigure_under_old_launcher
in_parallel() {  # in_parallel COUNT CALL...: fails if any call fails
  printf '%s\n' "${@:2}" | xargs -d '\n' -n 1 -P "$1" bash -o pipefail -c || exit 1
}

for commit in "${!needed_commits[@]}"; do [ -d "$work/$commit" ] || build_release "$commit"; done
rm -rf "$work/current"
quietly cmake --build "$build" --parallel "$jobs" --target "${targets[@]}"
quietly cmake --install "$build" --prefix "$work/current"
in_parallel "$jobs" "${!programs[@]}"
$build_only || in_parallel $((jobs + 1)) "${scenarios[@]}"
