#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# links.sh SOURCE_DIR: each relative inline link in a Markdown file must name an existing file, and
# its anchor a heading of that file. Anchors follow GitHub's rules for ASCII headings. The same
# holds for each page that an error, an alert or a comment cites by its path below docs/.
set -u
export LC_ALL=C
cd "${1:?usage: links.sh SOURCE_DIR}" || exit 2

# Skips hidden files and build trees, which may contain other commits' pages. An installed manual
# has only some of the folders.
files() {  # files FIND-TESTS...
  local top
  for top in README.md dev actors bench cmake docs examples runtime supervision tests; do
    [ -e $top ] || continue
    find $top \( -name '.*' -o -type d -exec test -e '{}/CMakeCache.txt' \; \) -prune \
      -o -type f "$@" -print
  done | sort
}

# Prints FILE:LINE:TARGET for each cited page.
citations() {
  files ! -name '*.md' |
    xargs -d '\n' grep -HInoE '\bdocs/[a-zA-Z0-9_./-]+\.md(#[a-z0-9_-]+)?'
}

# Blanks fenced code, and keeps the line numbers.
prose() { awk '/^ *```/ { fenced = !fenced; $0 = "" } { print (fenced ? "" : $0) }' "$1"; }

# Prints LINE:TARGET for each link outside code.
links() {
  prose "$1" | awk '{ gsub(/`[^`]*`/, ""); print }' | grep -noE '\]\([^) ]+' | sed 's/](//'
}

anchors() {
  prose "$1" | sed -nE 's/\]\([^)]*\)//g; s/^#+ +//p' | awk '{
    name = tolower($0)
    gsub(/[^a-z0-9_ -]/, "", name)
    gsub(/ /, "-", name)
    repeats = count[name]++
    print (repeats ? name "-" repeats : name)
  }'
}

bad=0 seen=0
declare -A anchors_of
check() {  # check PLACE FILE TARGET
  seen=$((seen + 1))
  if ! [ -e "$2" ]; then
    echo "$1: $3: no such file"
    bad=1
  elif [[ $2 == *.md && $3 == *'#'* ]] &&
    [[ $'\n'${anchors_of[$2]:=$(anchors "$2")}$'\n' != *$'\n'"${3#*#}"$'\n'* ]]; then
    echo "$1: $3: no such heading"
    bad=1
  fi
}

while IFS= read -r document; do
  folder=$(dirname "$document")
  while IFS=: read -r line target; do
    [[ $target =~ ^[a-z]+: ]] && continue
    file=$document
    [[ $target == '#'* ]] || file=$folder/${target%%#*}
    check "$document:$line" "$file" "$target"
  done < <(links "$document")
done < <(files -name '*.md')
while IFS=: read -r source line target; do
  check "$source:$line" "${target%%#*}" "$target"
done < <(citations)
echo "$seen links checked"
[ $seen -gt 0 ] || { echo "no links were found"; bad=1; }
exit $bad
