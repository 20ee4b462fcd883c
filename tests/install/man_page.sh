#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# man_page.sh COPPICE PAGE: the man page renders without warnings, and has a section for each
# command with each argument and flag that the command's `--help` lists.
set -u
coppice=$1 page=$2
command -v groff >/dev/null || { echo "skipped: groff is not installed"; exit 77; }
failed=0 commands=0 parameters=0
complain() { echo "$*"; failed=1; }

for device in ascii utf8; do
  warnings=$(groff -man -T$device -ww -z "$page" 2>&1) || complain "groff failed"
  [ -z "$warnings" ] || complain "groff -T$device warns: $warnings"
done
text=$(groff -man -Tascii -P-cbou -rLL=300n "$page")

# section HEADING: the lines below that heading. Headings are indented by at most three spaces.
section() {
  awk -v heading="$1" '/^ ? ? ?[^ ]/ { $1 = $1; inside = $0 == heading; next } inside' <<<"$text"
}

# listed HELP TITLE: the first word of each entry under TITLE in the output of `--help`.
listed() {
  awk -v title="$2:" 'tolower($0) == title { inside = 1; next } /^[^ ]/ { inside = 0 }
    inside && /^  (    )?[^ ]/ { print $1 ($1 ~ /,$/ ? $2 : "") }' <<<"$1" | tr , '\n'
}

check() {  # check COMMAND...
  local help heading=coppice${*:+ $*} body name
  help=$("$coppice" "$@" --help) || complain "$heading --help failed"
  [ $# -gt 0 ] || heading=OPTIONS
  body=$(section "$heading")
  [ -n "$body" ] || complain "the man page has no section '$heading'"
  commands=$((commands + 1))
  for name in $(listed "$help" positionals) $(listed "$help" options); do
    [[ $# -gt 0 && $name =~ ^(-h|--help)$ ]] && continue
    parameters=$((parameters + 1))
    grep -qE -- "^ +(-[a-z], )?$name([ ,]|\$)" <<<"$body" || complain "'$heading' lacks $name"
  done
  for name in $(listed "$help" subcommands); do check "$@" "$name"; done
}
check

echo "$commands commands and $parameters arguments and flags checked"
[[ $commands -ge 30 && $parameters -ge 100 ]] || complain "too few: has the format of --help changed?"
grep -qF 'COPPICE_CONFIG' <<<"$(section ENVIRONMENT)" || complain "COPPICE_CONFIG is not described"
grep -qF 'default: cluster.toml' <<<"$(section 'coppice up')" || complain "a default is missing"
grep -qF 'range: 1 to 36500' <<<"$(section 'coppice cert init')" || complain "a range is missing"
grep -qF "add 'Name: value'" <<<"$(section 'coppice load')" || complain "quotes are changed"
[[ $text != *--listening* ]] || complain "the hidden option --listening is listed"
exit $failed
