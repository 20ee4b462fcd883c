#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# reference.sh ROOT: docs/reference.md has a heading for each header in the table "Headers" of
# docs/compatibility.md, names no header that does not exist, and lists only names that exist.
#
# A `###` heading names one or more headers. The names below it are the code spans in `####` headings,
# in paragraphs that begin with `Names:` and in the first column of tables, without their arguments.
# Each must occur outside comments in one of those headers, or in a file that a line
# `<!-- also in FILE... -->` below the heading adds.
set -u
export LC_ALL=C
cd "${1:?usage: reference.sh ROOT}" || exit 2
page=docs/reference.md
failed=0 seen=0
complain() { echo "$page: $*"; failed=1; }

headers_in() { grep -oE '`[a-z][a-z_/]*[.]hpp`' | tr -d '`' | sort -u; }
source_of() {
  case $1 in
    coppice.hpp) echo runtime/coppice.hpp ;;
    version.hpp) echo actors/version.hpp ;;
    *) echo "$1" ;;
  esac
}

identifiers_of() {  # identifiers_of HEADER...
  local header
  for header in "$@"; do
    sed -E -e '/^#/d' -e 's,"([^"\\]|\\.)*",,g' -e 's,//.*,,' "$(source_of "$header")"
  done | grep -oE '\w+' | sort -u
}

# Prints the headings and the `also in` lines, and between them one name per line.
outline() {
  awk -F '|' '
    /^(###?|<!-- also in) / { print; next }
    /^Names: / { is_list = 1 }
    /^$/ { is_list = 0 }
    { text = is_list || /^#### / ? $0 : /^\|/ ? $2 : "" }
    { count = split(text, spans, "`")
      for (i = 2; i < count; i += 2) {
        sub(/[^A-Za-z0-9_:.].*/, "", spans[i])
        gsub(/::|[.]/, "\n", spans[i])
        print spans[i]
      } }' $page
}

public=$(sed -n '/^## Headers/,/^## /p' docs/compatibility.md | grep '^|' | headers_in)
[ -n "$public" ] || complain "docs/compatibility.md has no table of public headers to compare with"
for header in $(comm -23 <(echo "$public") <(grep '^### ' $page | headers_in)); do
  complain "the public header $header has no heading"
done
for header in $(headers_in <$page); do
  [ -f "$(source_of "$header")" ] || complain "there is no header $header"
done

declare -A known=()
headers=()
while IFS= read -r line; do
  if [[ $line == ['#<']* ]]; then
    [[ $line == '<'* ]] || headers=()
    mapfile -t -O ${#headers[@]} headers < <(grep -oE '[a-z_/]+[.]hpp' <<<"$line")
    known=()
    for word in $(identifiers_of "${headers[@]}"); do known[$word]=1; done
  elif [ -n "$line" ]; then
    seen=$((seen + 1))
    [ -n "${known[$line]-}" ] || complain "'$line' does not occur in ${headers[*]:-any header above it}"
  fi
done < <(outline)
echo "$(wc -w <<<"$public") public headers and $seen names checked"
[ $seen -gt 0 ] || complain "no names were found"
exit $failed
