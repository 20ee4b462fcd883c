#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_code.sh BUILD: runs clang-tidy over every added or changed line of C++, committed or not.
# Renamed files and blocks that were moved unchanged do not count as changed, nor do lines that no
# enabled check reports on: comments, blank lines and includes of our headers. The static analyzer is
# left to `./dev check tidy`. BUILD is a directory configured with the preset `lint`.
#
# The base of the comparison is the commit COPPICE_LINT_BASE. By default it precedes all commits of
# the four hours before the latest change, so the result does not depend on when CI runs.
set -uo pipefail
build=$(cd "${1:?usage: new_code.sh BUILD}" && pwd) || exit 2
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

# Prints one line per changed file: its name and its entry for clang-tidy's --line-filter.
changed_lines() {
  # Only the colour tells added lines (green) from moved ones.
  git -c color.diff.new=green -c color.diff.newMoved=blue -c core.whitespace=-blank-at-eof \
    diff --unified=0 --no-ext-diff --no-prefix --find-renames --color --color-moved=blocks \
    --ws-error-highlight=none "$base" -- "${code[@]}" | awk '
    function end_range() { if (from) ranges = ranges ",[" from "," line - 1 "]"; from = 0 }
    function end_file() {
      end_range()
      if (ranges) print file, "{\"name\":\"" file "\",\"lines\":[" substr(ranges, 2) "]}"
      ranges = ""
    }
    { added = /^\033\[32m\+/; gsub(/\033\[[0-9;]*m/, "") }
    /^\+ *(\/\/.*|#include <coppice\/.*>)?$/ { added = 0 }
    /^\+\+\+ / { end_file(); file = $2; next }
    /^@@ / { end_range(); split(substr($3, 2), at, ","); line = at[1] + 0 }
    /^\+/ { if (!added) end_range(); else if (!from) from = line; ++line }
    END { end_file() }'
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

# Longest name first: clang-tidy uses the first entry whose name is a suffix of the path.
changes=$(changed_lines | awk '{ print length($1), $0 }' | sort -rn) || exit 2
filter="[$(cut -d ' ' -f 3 <<<"$changes" | paste -sd ,)]"
changed=$(cut -d ' ' -f 2 <<<"$changes")

# A header is checked by itself, unless a source file beside it is checked and includes it.
units=()
for file in $changed; do
  for source in $changed; do
    [[ $file == *.hpp && $source == *.cpp && ${source%/*} == "${file%/*}" ]] &&
      grep -qF -e "#include <coppice/$file>" -e "#include \"${file##*/}\"" "$source" && continue 2
  done
  units+=("$file")
done
echo "$(wc -w <<<"$changed") files have changed since ${base:0:10}"
[ ${#units[@]} -gt 0 ] || exit 0

# For a file that the build does not compile, clang-tidy borrows the options of a similar one, which
# may belong to a lower layer.
includes=("--extra-arg=-I$PWD/tests/support")
for layer in "$build"/include/*; do includes+=("--extra-arg=-I$layer"); done
printf '%s\n' "${units[@]}" |
  xargs -P "$(nproc)" -n 1 clang-tidy --quiet -p "$build" --checks='-clang-analyzer-*' \
    "${includes[@]}" --header-filter=. --line-filter="$filter" 2>&1 |
  sed '/warnings\? generated\.$/d'
