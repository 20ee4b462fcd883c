#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Each row of docs/semantics.md and of the index of OTP's rules has cases in semantics_cases.txt, or
# says why it does not apply. Each listed case exists.
# Usage: semantics.sh SOURCE_DIR
cd "${1:?usage: semantics.sh SOURCE_DIR}" || exit 2
export LC_ALL=C
list=tests/layout/semantics_cases.txt
otp_rules=tests/supervision/otp_rules.md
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

declare -A listed seen
while read -r id file name; do
  [[ ${flat[$file]} == *"(\"$name\""* ]] || refuse "$list: $id: no case \"$name\" in $file"
  listed[$id]=1
done < <(grep -v '^#' "$list")

# check PAGE LEAST: the rows of all tables of the page, of which there are at least so many.
check() {
  local rows=0 row id
  while IFS= read -r row; do
    rows=$((rows + 1))
    read -r _ id _ <<<"$row"
    [ -z "${seen[$id]}" ] || refuse "$1: $id appears twice"
    seen[$id]=1
    [[ -n ${listed[$id]} || $row == *'| does not apply:'* ]] ||
      refuse "$1: $id has no case in $list"
  done < <(grep -E '^\| [^#]' "$1")
  echo "$1: $rows rows"
  [ $rows -ge "$2" ] || refuse "$1: too few rows: the check looks at nothing"
}
check docs/semantics.md 140
check $otp_rules 70

while read -r id; do
  [ -n "${seen[$id]}" ] || refuse "$id is listed or referred to, but no page has that row"
done < <(printf '%s\n' "${!listed[@]}"
  grep -ohE '\b[A-F][0-9]+\b' docs/semantics.md $otp_rules | sort -u)
exit $bad
