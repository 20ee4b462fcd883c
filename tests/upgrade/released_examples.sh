#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# released_examples.sh [PATTERN]: the examples of each release compile, unchanged and without
# warnings, against the current headers. So do released_names*.cpp.
#
# PATTERN is an extended regular expression that selects sources by RELEASE/PATH, such as
# '0.3/examples/auction'. COMPILERS overrides "g++ clang++", and JOBS the number of processors.
# Exits with 77 if the clone lacks a release's commit.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")
pattern=${1:-.}
# shellcheck source=tests/upgrade/releases.sh
source "$root/tests/upgrade/releases.sh"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p compiled include/coppice sources/current
ln -s "$root"/{actors,supervision,runtime,runtime/coppice.hpp} include/coppice/
cp "$root"/tests/upgrade/released_names*.cpp sources/current/

for release in "${releases[@]}"; do
  version=${release%:*} commit=${release#*:}
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "skipped: this clone lacks $commit (release $version)"
    exit 77
  fi
  mkdir "sources/$version"
  # One example of 0.1 includes a header of that release's tests.
  git -C "$root" archive "$commit" examples tests | tar -x -C "sources/$version"
done

cd sources
if ! find current ./*/examples -name '*.cpp' | sed 's|^[.]/||' | sort | grep -E -- "$pattern" >../selected; then
  echo "no source matches $pattern"
  exit 1
fi

# in_release COMPILER RELEASE/PATH OPTION...: runs the compiler in the release's folder.
in_release() {
  (cd "${2%%/*}" && "$1" -std=c++20 -I../../include -DFLEET_VERSION=2 -Iexamples -Itests "${@:3}" "${2#*/}")
}

# compile COMPILER RELEASE/PATH. A source is compiled once if several releases have the same text
# after preprocessing; whichever call creates the folder named after that text compiles it.
compile() {
  local output text
  if text=$(set -o pipefail && in_release "$1" "$2" -E 2>/dev/null | sha256sum) &&
    ! mkdir "../compiled/${1##*/}-${text%% *}" 2>/dev/null; then
    echo "same    $1 $2"
  elif output=$(in_release "$1" "$2" -fsyntax-only -Wall -Wextra -Werror 2>&1); then
    echo "ok      $1 $2"
  else
    printf 'FAILED  %s %s\n%s\n' "$1" "$2" "$output"
    return 1
  fi
}
export -f in_release compile

for compiler in ${COMPILERS:-g++ clang++}; do
  sed "s|^|$compiler |" ../selected
done | xargs -P "${JOBS:-$(nproc)}" -L 1 bash -c 'compile "$@"' compile || exit 1
