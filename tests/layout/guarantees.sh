#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# guarantees.sh SOURCE_DIR: guarantees_tests.txt lists exactly the cases of docs/guarantees.md, and
# may list further ones for other pages. Each listed case has tests, and each of those exists.
set -u
export LC_ALL=C
cd "${1:?usage: guarantees.sh SOURCE_DIR}" || exit 2
manual=docs/guarantees.md
list=tests/layout/guarantees_tests.txt
bad=0
refuse() {
  echo "$1"
  bad=1
}

# Prints the first cell of each row in the tables of cases, without its links.
rows() {
  sed -n '/^| Case |/,/^$/p' $manual | sed -nE '/^\| Case \|/d; s/^\| ([^|]*) \|.*/\1/p' |
    sed -E 's/\[([^]]*)\]\([^)]*\)/\1/g'
}

page='' cases='' count=0
while IFS='|' read -r case tests; do
  case=${case% }
  if [[ $case == docs/*.md ]]; then
    page=$case
    [ -f "$page" ] || refuse "$list: there is no page $page"
    continue
  fi
  count=$((count + 1))
  [ "$page" != $manual ] || cases+=$case$'\n'
  [ -n "${tests// /}" ] || refuse "$list: \"$case\" has no test"
  for test in $tests; do
    [ -e "tests/$test" ] || refuse "$list: \"$case\": there is no tests/$test"
  done
done < <(grep -vE '^(#|$)' $list)

while IFS= read -r case; do
  refuse "$manual: \"$case\" is not in $list"
done < <(comm -23 <(rows | sort) <(printf %s "$cases" | sort))
while IFS= read -r case; do
  refuse "$list: \"$case\" is not a row of $manual"
done < <(comm -13 <(rows | sort) <(printf %s "$cases" | sort))

[ -n "$(rows)" ] || refuse "$manual: no rows were found"
echo "$count guarantees checked"
exit $bad
