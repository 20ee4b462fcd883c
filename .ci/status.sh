# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# Which check has passed at which commit: sourced after running.sh.
#
# build/checks/NAME has the latest run of a check, as "RESULT COMMIT SECONDS SKIPPED". COMMIT ends
# with "+" if the run saw uncommitted changes, or if HEAD moved meanwhile or since memory_tree.sh
# copied the checkout.
# shellcheck disable=SC2154 # the totals of running.sh

tested_commit() {
  local commit
  commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null) || { echo none+ && return; }
  if [ -z "$(git status --porcelain)" ]; then echo "$commit"; else echo "$commit+"; fi
}

recorded() {  # recorded NAME COMMAND...
  local file=build/checks/$1 begin=$SECONDS commit result=passed
  local passed_before=$passed failed_before=$failed skipped_before=$skipped
  commit=$(tested_commit)
  mkdir -p build/checks
  # An interrupted run must not leave the result of an earlier one.
  echo "unfinished $commit 0 0" >"$file"
  "${@:2}"
  [[ $(tested_commit) == "$commit" && ${copied_commit:-$commit} == "$commit" ]] || commit=${commit%+}+
  [ "$passed" -gt "$passed_before" ] || result=skipped
  [ "$failed" -eq "$failed_before" ] || result=FAILED
  echo "$result $commit $((SECONDS - begin)) $((skipped - skipped_before))" >"$file"
}

describe_commit() {  # describe_commit COMMIT
  local commit=${1%+}
  printf '%.8s' "$commit"
  if [ "$commit" = "$(git rev-parse --verify --quiet HEAD 2>/dev/null)" ]; then
    printf ' (HEAD)'
  elif git merge-base --is-ancestor "$commit" HEAD 2>/dev/null; then
    printf ' (%d behind HEAD)' "$(git rev-list --count "$commit..HEAD")"
  else
    printf ' (not in this branch)'
  fi
  [ "$commit" = "$1" ] || printf ', with uncommitted changes'
}

print_status() {  # print_status NAME...
  local name result commit seconds skips
  printf '%-22s %-10s %7s %7s  %s\n' check result minutes skipped commit
  for name; do
    if [ -f "build/checks/$name" ]; then
      read -r result commit seconds skips <"build/checks/$name"
      printf '%-22s %-10s %7s %7s  %s\n' "$name" "$result" "$(minutes "$seconds")" "$skips" \
        "$(describe_commit "$commit")"
    else
      printf '%-22s %s\n' "$name" "not run"
    fi
  done
}
