# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# Measures the phases of CI, and prints their table: sourced after running.sh.
#
# A phase runs in a subshell, which has its own CPU time. It leaves these files in build/report:
#   NAME.result   "PASSED FAILED SKIPPED START END CPU", in seconds; absent while the phase runs
#   NAME.tests    "SECONDS NAME" for each test
#   NAME.ccache   the log of the compiler cache
# shellcheck disable=SC2154 # the totals of running.sh

report=$PWD/build/report
budgets=$(realpath "$(dirname "${BASH_SOURCE[0]}")")/budgets.txt

begin_report() { rm -rf "$report" && mkdir -p "$report"; }

has_finished() { [ -f "$report/$1.result" ]; }  # has_finished NAME
has_passed() { has_finished "$1" && [ "$(cut -d ' ' -f 2 "$report/$1.result")" = 0 ]; }

measured() {  # measured NAME COMMAND...
  local files=$report/$1 begin=$SECONDS
  (
    passed=0 failed=0 skipped=0 test_times=()
    export CCACHE_STATSLOG=$files.ccache
    : >"$CCACHE_STATSLOG"
    "${@:2}"
    printf '%s\n' "${test_times[@]}" >"$files.tests"
    times >"$files.times"  # as in "1m2.500s"
    cpu=$(tr -s 'm s' '\n' <"$files.times" | awk '{ sum += $1 * (NR % 2 ? 60 : 1) } END { print int(sum) }')
    echo "$passed $failed $skipped $begin $SECONDS $cpu" >"$files.partial"
  )
  # A phase that has exited early has failed.
  [ -f "$files.partial" ] || echo "0 1 0 $begin $SECONDS 0" >"$files.partial"
  mv "$files.partial" "$files.result"
}

# Adds the phases' tests to the totals. A phase without a result counts as a failure.
count_phases() {  # count_phases NAME...
  local name good bad skips
  for name; do
    good=0 bad=1 skips=0
    ! has_finished "$name" || read -r good bad skips _ <"$report/$name.result"
    passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + skips))
  done
}

# The CPU seconds of a compile that no change of Coppice affects. They show how fast the machine is.
reference_compile() {
  local TIMEFORMAT='%1U %1S'
  { time clang++-22 -std=c++23 -O1 -c -x c++ -o /dev/null - <<<'#include <regex>
    bool matches(const char* text) { return std::regex_match(text, std::regex{text}); }'; } 2>&1 |
    awk 'END { printf "%.1f\n", $1 + $2 }'
}

# Prints "CALLS HITS HEADERS" for some logs of the compiler cache. HEADERS are the precompiled
# headers, which are never cached and are not among the calls.
cache_use() {  # cache_use LOG...
  cat "$@" 2>/dev/null | awk '/^# / { ++calls } /^(direct|preprocessed)_cache_hit$/ { ++hits }
    /^precompiled_header$/ { ++headers } END { print calls - headers, hits + 0, headers + 0 }'
}

table_row() { printf '%-12s %-7s %6s %8s %6s %6s %5s %8s %7s%s\n' "$@"; }
# The warm budget applies if the cache has answered nine in ten of the phase's compiler calls.
budget_row() {  # budget_row NAME RESULT START END CPU LOG...
  local calls hits headers budget mark=''
  read -r calls hits headers < <(cache_use "${@:6}")
  budget=$(awk -v name="$1" -v column=$((hits * 10 >= calls * 9 ? 2 : 3)) \
    '$1 == name { print $column }' "$budgets")
  [ -z "$budget" ] || [ $(($4 - $3)) -le $((budget * 60)) ] || mark='  over budget'
  table_row "$1" "$2" "$(minutes "$3")" "$(minutes $(($4 - $3)))" "$5" "$calls" "$hits" "$headers" \
    "${budget:--}" "$mark"
}

print_report() {  # print_report TOTAL-NAME PHASE...
  local name begin end cpu all_cpu=0 result overall=passed
  for name in "${@:2}"; do sed "/./s/^[0-9]* /&$name: /" "$report/$name.tests" 2>/dev/null; done |
    slowest 20 | sed '1s/^/\nThe 20 slowest tests:\n/'
  echo
  table_row phase result start minutes 'CPU s' calls hits headers budget ''
  for name in "${@:2}"; do
    has_passed "$name" && result=passed || result=FAILED overall=FAILED
    begin=0 end=0 cpu=0
    ! has_finished "$name" || read -r _ _ _ begin end cpu <"$report/$name.result"
    budget_row "$name" $result "$begin" "$end" "$cpu" "$report/$name.ccache"
    all_cpu=$((all_cpu + cpu))
  done
  budget_row "$1" $overall 0 "$SECONDS" $all_cpu "$report"/*.ccache
  echo "The reference compile takes $(reference_compile) CPU seconds."
}
