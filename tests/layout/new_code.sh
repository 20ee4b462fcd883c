#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_code.sh BUILD: runs clang-tidy over every added or changed line of C++, committed or not.
# Renamed files and blocks that were moved unchanged do not count as changed, nor do lines that no
# enabled check reports on: comments, blank lines and includes of our headers. The static analyzer is
# left to `./dev check tidy`. BUILD is a directory configured with the preset `lint`.
# new_code.sh --list: prints the C++ files that were added or changed. A comment is no change, nor
# is a move of the file or of a header that it includes.
#
# The base of the comparison is the commit COPPICE_LINT_BASE. By default it precedes all commits of
# the four hours before the latest change, so the result does not depend on when CI runs.
set -uo pipefail
build=${1:?usage: new_code.sh BUILD | --list}
[ "$build" = --list ] || build=$(cd "$build" && pwd) || exit 2
cd "$(dirname "$0")/../.." || exit 2
code=('*.cpp' '*.hpp')

default_base() {
  local latest parents
  latest=$(git log --max-count 1 --format=%ct) || return
  [ -z "$(git status --porcelain -- "${code[@]}")" ] || latest=$(date +%s)
  # Reads the whole history, because merges and clock changes put dates out of order.
  mapfile -t parents < <(git log --format='%ct %P' |
    awk -v since=$((latest - 4 * 3600)) '$1 >= since { print (NF > 1 ? $2 : "none") }')
  if [[ ${parents[*]} == *none* ]]; then
    git hash-object -t tree /dev/null  # a new or shallow repository: all code is new
  else
    git merge-base --octopus HEAD "${parents[@]}"
  fi
}

# Prints the file name and the number of each changed line.
changed_lines() {
  # Only the colour tells added lines (green) from moved ones.
  git -c color.diff.new=green -c color.diff.newMoved=blue -c core.whitespace=-blank-at-eof \
    diff --unified=0 --no-ext-diff --no-prefix --find-renames --color --color-moved=blocks \
    --ws-error-highlight=none "$base" -- "${code[@]}" | awk '
    { added = /^\033\[32m\+/; gsub(/\033\[[0-9;]*m/, "") }
    /^\+ *(\/\/.*|#include <coppice\/.*>)?$/ { added = 0 }
    /^\+\+\+ / { file = $2; next }
    /^@@ / { split(substr($3, 2), at, ","); line = at[1] + 0 }
    /^\+/ { if (added) print file, line; ++line }'
}

# Reads a source, and prints it without comments. Each run of includes is sorted.
essence() {
  g++ -w -x c++ -std=c++23 -fpreprocessed -dD -E -P - 2>/dev/null | awk '
    /^ *# *include/ { print | "sort"; is_sorting = 1; next }
    NF { if (is_sorting) close("sort"); is_sorting = 0; $1 = $1; print; fflush() }'
}
changed_files() {
  local changes moves how old new before now
  changes=$(git diff --name-status --find-renames --diff-filter=d "$base" -- "${code[@]}") || return
  moves=$(awk -F '\t' 'NF == 3 { print "/^ *# *include/s,/" $2 ">,/" $3 ">," }' <<<"$changes")
  while IFS=$'\t' read -r how old new; do
    new=${new:-$old}
    # A source that g++ cannot read counts as changed.
    [ "$how" != A ] && before=$(git show "$base:$old" | sed "$moves" | essence) &&
      now=$(essence <"$new") && [ "$before" = "$now" ] || echo "$new"
  done < <(grep . <<<"$changes")
}

base=${COPPICE_LINT_BASE:-$(default_base)}
if ! git rev-parse --quiet --verify "$base^{tree}" >/dev/null; then
  echo "error: the base '$base' is not a commit of this repository; set COPPICE_LINT_BASE"
  exit 2
fi
index=$(mktemp)
trap 'rm -f "$index"' EXIT
cp -p "$(git rev-parse --git-path index)" "$index" || exit 2
export GIT_INDEX_FILE=$index
git add --intent-to-add . || exit 2  # untracked files are new, too

if [ "$build" = --list ]; then
  changed_files
  exit
fi
changes=$(changed_lines) || exit 2
echo "$(cut -d ' ' -f 1 <<<"$changes" | uniq | wc -w) files have changed since ${base:0:10}"
[ -z "$changes" ] || tests/layout/tidy_lines.py "$build" <<<"$changes"
