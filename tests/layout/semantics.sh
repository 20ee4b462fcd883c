#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Each row of docs/semantics.md and docs/otp-statements.md names its test files, or says why it does
# not apply. semantics_cases.txt lists the row's cases in exactly those files, and each case exists.
# Usage: semantics.sh SOURCE_DIR
cd "${1:?usage: semantics.sh SOURCE_DIR}" || exit 2
export LC_ALL=C
list=tests/layout/semantics_cases.txt
bad=0
refuse() {
  echo "$1"
  bad=1
}

# A case's name may be broken into several literals: compare without breaks.
declare -A flat
for path in tests/*/*_test.cpp; do
  name=${path##*/}
  flat[${name%.cpp}]+=$(tr -d '\n' <"$path" | sed 's/"  *"//g; s/(  *"/("/g')
done

declare -A files_of seen
while read -r id file name; do
  [[ ${flat[$file]} == *"(\"$name\""* ]] || refuse "$list: $id: no case \"$name\" in $file"
  files_of[$id]+=$file$'\n'
done < <(grep -v '^#' "$list")

# check PAGE LEAST: the rows of all tables of the page, of which there are at least so many.
check() {
  local rows=0 row id tests named
  while IFS= read -r row; do
    rows=$((rows + 1))
    read -r _ id _ <<<"$row"
    [ -z "${seen[$id]}" ] || refuse "$1: $id appears twice"
    seen[$id]=1
    tests=${row%|*}
    tests=${tests##*| }
    named=$(grep -oE '[a-z_]+_test\b' <<<"$tests" | sort -u)
    [ -n "$named" ] || [[ $tests == 'does not apply:'* ]] || refuse "$1: $id names no test"
    [ "$named" = "$(printf %s "${files_of[$id]}" | sort -u)" ] ||
      refuse "$1: $id names other test files than its cases in $list"
  done < <(grep -E '^\| [^#]' "$1")
  echo "$1: $rows rows"
  [ $rows -ge "$2" ] || refuse "$1: too few rows: the check looks at nothing"
}
check docs/semantics.md 140
check docs/otp-statements.md 70

while read -r id; do
  [ -n "${seen[$id]}" ] || refuse "$id is listed or referred to, but no page has that row"
done < <(printf '%s\n' "${!files_of[@]}"
  grep -ohE '\b[A-F][0-9]+\b' docs/semantics.md docs/otp-statements.md | sort -u)
exit $bad
