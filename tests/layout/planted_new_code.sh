#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_code.sh refuses what clang-tidy finds in new lines, committed or not, and in no old one.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/tests/layout" "$root/build" && cd "$root" || exit 1
cp "$here/new_code.sh" tests/layout/ && cp "$here/../../.clang-tidy" . || exit 1
echo build >.gitignore
failed=0

commit() {
  git add -A && GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@test.invalid \
    commit -qm "$1" || exit 1
}
check() {  # check EXPECTED WHAT: EXPECTED is `clean`, or a pattern in the output of a failure
  local output
  if output=$(tests/layout/new_code.sh build 2>&1); then
    [ "$1" = clean ] && return
  else
    [ "$1" != clean ] && grep -q "$1" <<<"$output" && return
  fi
  printf '%s: expected %s\n%s\n' "$2" "$1" "$output"
  failed=1
}
discard() { git reset -q --hard && git clean -qf; }

unset COPPICE_LINT_BASE
echo '[{"directory":"'"$root"'","file":"old.cpp","command":"c++ -c old.cpp"}]' \
  >build/compile_commands.json
git init -q .
echo 'int* written_long_ago() { return 0; }' >old.cpp
commit 2001-01-01T00:00:00Z
first=$(git rev-parse HEAD)
check 'old.cpp:1:.*nullptr' "all code in the first commit is new"
echo text >notes
commit 2001-02-01T00:00:00Z
check clean "no code is new"
echo 'int* older() { return nullptr; }' >>old.cpp
check clean "a new line is right, an old one wrong"
echo 'int* fresh() { return 0; }' >new.cpp
check 'new.cpp:1:.*nullptr' "an untracked file is wrong"
discard

echo 'inline int* fresh() { return 0; }' >old.hpp
check 'old.hpp:1:.*nullptr' "a header that no source includes is wrong"
echo 'int changed();' >>old.cpp
check 'old.hpp:1:.*nullptr' "the source of the same name does not include it"
echo '#include "old.hpp"' >>old.cpp
check 'old.hpp:1:.*nullptr' "the source of the same name includes it"
discard
echo '#include "missing.hpp"' >new.cpp
check 'file not found' "a file does not compile"
discard

printf '// A comment.\nint* fresh() { return 0; }  // Another.\n' >>old.cpp
check 'old.cpp:3:.*nullptr' "a line between comments is wrong"
discard

mv old.cpp moved.cpp
check clean "a file is renamed"
echo 'int remains();' >old.cpp
check clean "a function is moved to another file"
echo 'int* fresh() { return 0; }' >>moved.cpp
check 'moved.cpp:2:.*nullptr' "a line after a moved function is wrong"
discard

for i in {1..35}; do printf 'int one();\nint two();\n' >"larger_$i.cpp"; done
echo 'int* fresh() { return 0; }' >new.cpp
check 'new.cpp:1:.*nullptr' "the smallest of many changes is wrong"
rm larger_*.cpp

commit 2001-03-01T00:00:00Z
echo text >>notes
commit 2001-01-15T00:00:00Z
echo text >>notes
commit 2001-03-01T03:30:00Z
check 'new.cpp:1:.*nullptr' "the first commit of a series is wrong, and dates are out of order"
echo text >>notes
commit 2001-04-01T00:00:00Z
check clean "only an earlier series is wrong"
COPPICE_LINT_BASE=$first check 'new.cpp:1:.*nullptr' "an explicit base includes that series"
COPPICE_LINT_BASE=unknown check 'is not a commit' "the explicit base does not exist"
exit $failed
