#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_python.sh refuses what pyflakes and mypy find in new files, committed or not, and in no old one.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir "$root/origin" && cd "$root/origin" || exit 1
failed=0

plant() {  # plant FILE LINE...
  mkdir -p "$(dirname "$1")" && printf '%s\n' "${@:2}" >"$1" || exit 1
}
commit() {
  git add -A && git -c user.name=test -c user.email=test@test.invalid commit -qm "$1" || exit 1
}
discard() { git reset -q --hard && git clean -qfd; }
run() {  # run CODE WHAT [ROOT]
  what=$2
  output=$("$here/new_python.sh" "${3:-.}" "$base" 2>&1)
  [ $? = "$1" ] || mismatch "exit code $1"
}
prints() { grep -q "$1" <<<"$output" || mismatch "$1"; }
omits() { ! grep -q "$1" <<<"$output" || mismatch "no $1"; }
mismatch() {
  printf '%s: expected %s\n%s\n' "$what" "$1" "$output"
  failed=1
}

unused='import os'
untyped='def twice(number): return 2 * number'
git init -q .
plant tests/examples/old.py "$unused" "$untyped" 'def half(number: int) -> int: return number // 2'
plant bench/older.py 'import sys' 'def nothing(): pass'
commit base
base=$(git rev-parse HEAD)

echo 'import re' >>bench/older.py
run 0 "a changed old file"
prints ' 0 checked with pyflakes, 0 of them'
discard

mkdir tests/harness && mv tests/examples/old.py tests/harness/
run 0 "an uncommitted move"
commit move
git mv bench/older.py bench/rewritten.py && commit "another move"
plant bench/rewritten.py 'import json' 'VALUE: str = 1'
commit rewrite
run 0 "a file that was moved and then rewritten"

plant 'tests/examples/with space.py' "$unused"
plant tests/examples/old.py 'print(missing)'
run 1 "untracked tests, one of them at the former path of a moved file"
prints "with space.py:1:.*'os' imported but unused"
prints "examples/old.py:1:.*undefined name 'missing'"
[ -z "$(git ls-files tests/examples)" ] || mismatch "an unchanged index"
discard

plant tests/examples/scenario.py "$untyped"
plant bench/rows_test.py "$untyped"
plant bench/main.py 'from old import half' 'print(half(4))'
run 0 "untyped tests, and typed code that imports an old module"
prints ' 3 checked with pyflakes, 1 of them'
commit "correct files"

plant tests/harness/new.py "$untyped"
plant tests/layout/main.py "$untyped"
plant bench/main.py 'from old import half' 'print(half("4"))'
commit mistakes
git mv tests/harness/new.py tests/harness/renamed.py && commit "a move of a new file"
run 1 "committed code with wrong or missing types"
prints 'harness/renamed.py:1:.*no-untyped-def'
prints 'layout/main.py:1:.*no-untyped-def'
prints 'bench/main.py:2:.*arg-type'
omits 'old.py'

git clone -q --depth 1 "file://$PWD" ../shallow || exit 1
run 77 "a shallow clone" ../shallow
prints "lacks the commit $base"
run 77 "a folder without git" ..
prints 'not a git checkout'
exit $failed
