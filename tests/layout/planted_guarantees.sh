#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# guarantees.sh accepts a correct page and list, and reports each kind of mistake.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
cd "$root" && mkdir -p docs tests/layout tests/store || exit 1
touch docs/start.md tests/store/killed_test.cpp tests/store/log_test.cpp
failed=0

page='| Case | Guarantee and limits |
|---|---|
| A [node](start.md) is killed | Nothing is lost. |
| The disk is full | Writes wait. |

| Subject | Guarantees and limits |
|---|---|
| TCP | [frames](start.md) |'
list='# A comment.
docs/guarantees.md
A node is killed | store/killed_test.cpp store/log_test.cpp
The disk is full | store/

docs/start.md
A peer sends frames | store/killed_test.cpp'

check() {  # check CODE MESSAGE SED-SCRIPT-FOR-THE-PAGE SED-SCRIPT-FOR-THE-LIST
  local output
  sed "$3" <<<"$page" >docs/guarantees.md
  sed "$4" <<<"$list" >tests/layout/guarantees_tests.txt
  output=$("$here/guarantees.sh" "$root")
  [[ $? == "$1" && $output == *"$2"* ]] && return
  printf 'after %s: expected exit code %s and "%s", got:\n%s\n' "$3$4" "$1" "$2" "$output"
  failed=1
}

check 0 '3 guarantees checked' '' ''
check 1 '"The disk is full" is not in' '' '/^The disk/d'
check 1 '"The disk is full" is not in' '/^| The disk/p' ''
check 1 '"The disk is full" is not a row' '/^| The disk/d' ''
check 1 '"The disk is full" has no test' '' 's, store/$,,'
check 1 '"A peer sends frames" has no test' '' '$s/ |.*//'
check 1 'there is no tests/store/wal_test.cpp' '' 's/log_test/wal_test/'
check 1 'there is no page' '' 's/start.md/begin.md/'
check 1 'no rows were found' 's/| Case/| Event/' '2,4d'
exit $failed
