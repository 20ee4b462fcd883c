#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# released_examples.sh [PATTERN]: the examples of the previous release compile, unchanged and without
# warnings, against the current headers. `orders` is left out: it used names that 0.9 has deleted.
#
# PATTERN is an extended regular expression that selects sources by their path, such as
# 'examples/auction'. COMPILERS overrides "g++ clang++-22", and JOBS the number of processors.
# Exits with 77 if the clone lacks the release's commit.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")
pattern=${1:-.}
# shellcheck source=tests/upgrade/releases.sh
source "$root/tests/upgrade/releases.sh"

if ! git -C "$root" cat-file -e "$release_commit^{commit}" 2>/dev/null; then
  echo "skipped: this clone lacks $release_commit (release $release)"
  exit 77
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p include/coppice
ln -s "$root"/{actors,supervision,runtime,runtime/coppice.hpp,actors/version.hpp} include/coppice/
git -C "$root" archive "$release_commit" examples | tar -x
rm -r examples/orders
# The build of `chat` generates this header from the files of its page.
echo 'namespace chat { inline constexpr const char *index_html = "", *chat_css = "", *chat_js = ""; }' \
  >examples/chat/page_files.hpp

if ! find examples -name '*.cpp' | sort | grep -E -- "$pattern" >selected; then
  echo "no source matches $pattern"
  exit 1
fi

compile() {  # compile COMPILER PATH
  local output
  # -Wno-cpp: with clang, doctest includes the obsolete <ciso646>.
  if output=$("$1" -std=c++23 -Wno-cpp -Iinclude -Iexamples -DFLEET_VERSION=2 -fsyntax-only -Wall -Wextra \
    -Werror "$2" 2>&1); then
    echo "ok      $1 $2"
  else
    printf 'FAILED  %s %s\n%s\n' "$1" "$2" "$output"
    return 1
  fi
}
export -f compile

for compiler in ${COMPILERS:-g++ clang++-22}; do
  sed "s|^|$compiler |" selected
done | xargs -P "${JOBS:-$(nproc)}" -L 1 bash -c 'compile "$@"' compile || exit 1
