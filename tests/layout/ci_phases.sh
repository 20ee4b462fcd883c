#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# CI runs each phase once and after its build, with and without a tmpfs. No failure is lost, also
# not in the background, and an exceeded budget fails nothing. The phases themselves are replaced.
# shellcheck disable=SC2154,SC2034 # the variables of .ci
set -u
ci=$(cd "$(dirname "$0")/../../.ci" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir "$root"/{checkout,tmpfs}
cd "$root/checkout" || exit 1
git init -q . && echo build >.gitignore && install /dev/null dev || exit 1
wrong=0

# Sets `output`. The phase named by `faulty` runs the command `fault` instead of passing.
run() {  # run COMMAND...
  output=$(
    exec 2>&1
    ci_process=$BASHPID other_commands='' SECONDS=${elapsed:-0} COPPICE_TMPFS=$root/tmpfs
    for part in running memory_tree report ci; do
      # shellcheck source=/dev/null
      . "$ci/$part.sh"
    done
    has_room_in_memory() { $has_tmpfs; }
    reference_compile() { echo 1; }
    recorded() { "${@:2}"; }
    tested_commit() { :; }
    when_idle() { "$@"; }
    ci_phase() {
      local needed=${build_phase_of[$1]:-}
      [ -z "$needed" ] || has_finished "$needed" || echo "$1 has started before $needed"
      echo "running $1 in $(in_memory pwd)"
      printf '# a\ndirect_cache_hit\n# b\ncache_miss\n# c\nprecompiled_header\n' >>"$CCACHE_STATSLOG"
      if [ "$1" = "${faulty:-}" ]; then $fault; else step true; fi
    }
    "$@"
    finish
  )
  output+=$'\n'"exit code $?"
}
complain() {
  printf '%s (tmpfs: %s) in:\n%s\n\n' "$1" "$has_tmpfs" "$output"
  wrong=1
}
shows() { for pattern; do grep -qE "$pattern" <<<"$output" || complain "expected '$pattern'"; done; }
lacks() { ! grep -qE "$1" <<<"$output" || complain "did not expect '$1'"; }

for has_tmpfs in true false; do
  run whole_ci
  phases=$(grep -c '^running ' <<<"$output")
  shows "^$phases passed, 0 failed$" 'exit code 0' "^total +passed( +\S+){3} +$((2 * phases)) +$phases +$phases "
  while read -r name _; do
    [[ $name == total || $(grep -c "^running $name in" <<<"$output") == 1 ]] ||
      complain "expected one run of $name"
  done < <(grep '^[a-z]' "$ci/budgets.txt")
  lacks 'started before|over budget| -$'
  if $has_tmpfs; then shows "^running gcc-build in $root/tmpfs/"; else lacks " in $root/tmpfs"; fi
  [ -z "$(ls "$root/tmpfs")" ] || complain "the copy of the checkout remains"

  for row in 'processes step false' 'asan need false' 'lint exit 0'; do
    read -r faulty fault <<<"$row"
    run whole_ci
    shows "^$faulty +FAILED" '^total +FAILED' ' 1 failed$' 'exit code 1'
  done
  faulty=tsan-build fault='step false'
  run whole_ci
  shows '^tsan +FAILED' '^running gcc ' 'exit code 1'
  lacks '^running tsan '
  faulty=''
done

has_tmpfs=true faulty=lint fault=terminate_ci
terminate_ci() {
  sleep 600 >/dev/null 2>&1 &
  echo $! >"$root/sleeper"
  kill -s TERM "$ci_process"
  wait
}
run whole_ci
shows 'exit code 143'
[ -z "$(ls "$root/tmpfs")" ] || complain "the copy of the checkout remains after SIGTERM"
timeout 60 tail --pid "$(<"$root/sleeper")" -f /dev/null || complain "a phase runs on after SIGTERM"
faulty=''

elapsed=9000 run whole_ci
shows '^total +passed .* over budget$' 'exit code 0'
run part_of_ci asan asan-threads
shows '^3 passed, 0 failed$' '^asan-build +passed'
faulty=asan-build fault='step false'
run part_of_ci asan
shows 'exit code 1'
exit $wrong
