#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_python.sh ROOT [BASE]: runs pyflakes on the Python files that were added after the commit BASE,
# committed or not, and `mypy --strict` on those that are not tests. A moved file is not new.
#
# Tests are the files named *_test.py, and those in tests/ except for the harness and the tools in
# this folder. The default BASE is the last commit whose Python files are exempt.
set -uo pipefail
cd "${1:?usage: new_python.sh ROOT [BASE]}" || exit 2
base=${2:-0935fd14}
python=/usr/bin/python3  # the one in PATH may not find Debian's packages

skip() { echo "skipped: $1" && exit 77; }
git() { command git -c core.quotePath=false "$@"; }

# Prints the current path of each file that the base has. It follows each commit's renames, because
# a direct comparison no longer recognises a moved file once half of it has changed.
old_files() {
  local renames=(--name-status --find-renames -l0 --diff-filter=R)
  {
    git ls-tree -r --name-only "$base" &&
      git log --reverse --topo-order --format= "${renames[@]}" "$base..HEAD" &&
      git diff "${renames[@]}" HEAD
  } | awk -F '\t' '
    NF == 1 { old[$1] }
    NF == 3 && ($2 in old) { delete old[$2]; old[$3] }
    END { for (path in old) print path }'
}

is_test() { [[ $1 == *_test.py || ($1 == tests/* && ! $1 =~ ^tests/(harness|layout)/) ]]; }

[ -e .git ] || skip "$PWD is not a git checkout"
git cat-file -e "$base^{commit}" 2>/dev/null ||
  skip "this clone lacks the commit $base, which tells new files from old; try git fetch --unshallow"
if ! $python -c 'import mypy, pyflakes' 2>/dev/null; then
  echo "error: pyflakes or mypy is missing; install the packages pyflakes3 and mypy"
  exit 2
fi

scratch=$(mktemp -d) || exit 2
trap 'rm -rf "$scratch"' EXIT
cp -p "$(git rev-parse --git-path index)" "$scratch/index" || exit 2
export GIT_INDEX_FILE=$scratch/index
git add --intent-to-add . || exit 2  # untracked files are new, too
old_files >"$scratch/old" && git ls-files -- '*.py' >"$scratch/all" || exit 2

failed=0 checked=0 typed=0
while IFS= read -r file; do
  [ -f "$file" ] || continue
  checked=$((checked + 1))
  $python -m pyflakes "$file" || failed=1
  is_test "$file" && continue
  typed=$((typed + 1))
  # One file at a time, because several folders have modules with the same name. mypy reads the
  # types of imported modules, but does not report their errors.
  MYPYPATH=tests/harness $python -m mypy --strict --follow-imports=silent --no-error-summary \
    --config-file= --cache-dir="$scratch/cache" "$file" || failed=1
done < <(grep -vxFf "$scratch/old" "$scratch/all")
echo "Python files added after $base: $checked checked with pyflakes, $typed of them with mypy"
exit $failed
