#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# run.sh COMPILER INCLUDE-DIRECTORY...: each mistake of cases.cpp is refused, and our sentence is
# the first error, or with "expect only" the only one; case 0 compiles. Each preset asks its own compiler.
# The text of each "expect also" must be somewhere in the output. A case with "expect warning" must
# compile, with the warning in its own code, because system headers show none.
set -u
here=$(cd "$(dirname "$0")" && pwd)
cases=$here/cases.cpp
compiler=$1
shift
include=()
for directory in "$@"; do
  IFS=';' read -ra parts <<<"$directory"
  for part in "${parts[@]}"; do include+=(-I "$part"); done
done
failed=0
complain() {
  printf '%s\n' "$1"
  sed -n '1,12p' <<<"$2"
  echo
  failed=1
}

# compile COMPILER CASE [OPTION...]: what it says, in English
compile() {
  LC_ALL=C "$1" -std=c++23 -fsyntax-only -Wall -Wextra "-DCASE=$2" "${@:3}" "${headers[@]}" "$cases" 2>&1
}

# Reading the headers takes several times as long as a case.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
precompile() {
  local from=(-std=c++23 -Wall -Wextra "${include[@]}" -x c++-header "$here/headers.hpp")
  if [[ $1 == *clang* ]]; then
    headers=(-include-pch "$work/headers.pch")
    "$1" "${from[@]}" -o "$work/headers.pch"
  else
    headers=(-I "$work" -include headers.hpp "${include[@]}")
    "$1" "${from[@]}" -o "$work/headers.hpp.gch"
  fi
}

case_text() { sed -nE "/^#(if|elif) CASE == $1\$/,/^#/p" "$cases"; }

last=$(grep -cE '^#(if|elif) CASE ==' "$cases")
precompile "$compiler" || complain "$compiler: the headers do not compile" ""
if ! said=$(compile "$compiler" 0) || [ -n "$said" ]; then
  complain "$compiler: the positive control does not compile without a word" "$said"
fi
for ((i = 1; i <= last; ++i)); do
  heading=$(grep -A1 -E "^#(if|elif) CASE == $i\$" "$cases")
  expected=$(sed -nE 's,^// expect( only| warning)?: ,,p' <<<"$heading")
  # After an error, g++ spends most of its time on the templates that the headers use.
  options=(-Wfatal-errors)
  [[ $(case_text "$i") != *'// expect '@(also|only):* ]] || options=()
  if [ -z "$expected" ]; then
    complain "case $i expects no sentence" ""
  elif [[ $heading == *"// expect warning: "* ]]; then
    if ! said=$(compile "$compiler" "$i") ||
      [[ $(grep -m1 'warning: ' <<<"$said") != "$cases:"*"coppice: $expected"* ]]; then
      complain "$compiler: case $i must compile with the warning: $expected" "$said"
    fi
  elif said=$(compile "$compiler" "$i" "${options[@]}"); then
    complain "$compiler: case $i compiles; expected: $expected" "$said"
  elif first=$(grep -m1 'error: ' <<<"$said") && [[ $first != *"coppice: "*"$expected"* ]]; then
    complain "$compiler: case $i: the first error is not ours; expected: $expected" \
      "$(grep 'error: ' <<<"$said")"
  elif [[ $heading == *"// expect only: "* && $(grep -c '^[^ ].*error: ' <<<"$said") != 1 ]]; then  # g++ indents an error's reasons
    complain "$compiler: case $i: further errors follow ours" "$(grep 'error: ' <<<"$said")"
  fi
  while read -r text; do
    [[ $said == *"$text"* ]] || complain "$compiler: case $i: the output lacks: $text" "$said"
  done < <(case_text "$i" | sed -n 's,^// expect also: ,,p')
done
[ $failed = 0 ] && echo "$last mistakes explained by $compiler"
exit $failed
