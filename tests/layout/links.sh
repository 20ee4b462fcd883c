#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# links.sh SOURCE_DIR: each relative inline link in a Markdown file must name an existing file, and
# its anchor a heading of that file. Anchors follow GitHub's rules for ASCII headings.
set -u
export LC_ALL=C
cd "${1:?usage: links.sh SOURCE_DIR}" || exit 2

# Skips hidden files and build trees, which may contain other commits' pages.
documents() {
  find README.md actors bench cmake docs examples runtime supervision tests \
    \( -name '.*' -o -type d -exec test -e '{}/CMakeCache.txt' \; \) -prune \
    -o -name '*.md' -print | sort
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
while IFS= read -r document; do
  folder=$(dirname "$document")
  while IFS=: read -r line target; do
    [[ $target =~ ^[a-z]+: ]] && continue
    seen=$((seen + 1))
    file=$document
    [[ $target == '#'* ]] || file=$folder/${target%%#*}
    if ! [ -e "$file" ]; then
      echo "$document:$line: $target: no such file"
      bad=1
    elif [[ $file == *.md && $target == *'#'* ]] &&
      [[ $'\n'${anchors_of[$file]:=$(anchors "$file")}$'\n' != *$'\n'"${target#*#}"$'\n'* ]]; then
      echo "$document:$line: $target: no such heading"
      bad=1
    fi
  done < <(links "$document")
done < <(documents)
echo "$seen links checked"
[ $seen -gt 0 ] || { echo "no links were found"; bad=1; }
exit $bad
