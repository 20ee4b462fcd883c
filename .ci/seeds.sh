# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The seeded simulations and the fuzzers: sourced after running.sh.

# The names of the test files that take their seeds from the environment.
simulations() { grep -l '"seeds.hpp"' tests/simulation/*_test.cpp | xargs -r basename -s .cpp; }
seeds_preset="test"
# shellcheck disable=SC2034 # ci.sh and checks.sh use them
ci_seeds=150 all_seeds=500
play_cases() {  # play_cases NAME FILTER COUNT FIRST
  local log=build/$seeds_preset/$1.$4.log begin=$SECONDS code cases="seeds $4 to $(($4 + $3 - 1))"
  [ "$3" -gt 0 ] || cases="cases without seeds"
  # The limits only end a simulation that hangs.
  local limit=$((1200 + 5 * $3))
  env -u COPPICE_SEED COPPICE_SEEDS="$3" COPPICE_FIRST_SEED="$4" \
    timeout --foreground $((limit + ${COPPICE_IDLE_WAIT:-0})) prlimit --cpu=$limit \
    cmake/fast_allocator.sh "build/$seeds_preset/tests/simulator" --source-file="*/$1.cpp" "$2" \
    >"$log" 2>&1
  code=$?
  echo "$1, $cases: exit code $code after $((SECONDS - begin)) s"
  [ $code -ne 0 ] || return 0
  tail -n 60 "$log"
  echo "The whole output is in $log. To replay a seed: ./dev replay SEED $1"
  return $code
}
has_unseeded_cases() {  # has_unseeded_cases NAME
  ! "build/$seeds_preset/tests/simulator" --source-file="*/$1.cpp" --test-suite-exclude=seeded \
    --count | grep -q 'filters: 0$'
}
has_simulator=false  # an earlier build may have left an outdated one
build_simulator() { need build "$seeds_preset" simulator && has_simulator=true; }
# Each core plays an equal share of each simulation's seeds. The other cases of its file run once.
play_seeds() {  # play_seeds COUNT FIRST
  local share=$((($1 - 1) / $(nproc) + 1)) end=$(($2 + $1)) names name from jobs job
  names=$(simulations)
  need "$has_simulator" && need test -n "$names" || return
  echo "Playing $1 seeds from $2; to repeat: ./dev simulate $1 $2"
  for name in $names; do
    jobs=()
    for ((from = $2; from < end; from += share)); do
      jobs+=("$name.$from")
      start "${jobs[-1]}" play_cases "$name" --test-suite=seeded \
        $((end - from < share ? end - from : share)) $from
    done
    if has_unseeded_cases "$name"; then
      jobs+=("$name.unseeded")
      start "${jobs[-1]}" play_cases "$name" --test-suite-exclude=seeded 0 0
    fi
    for job in "${jobs[@]}"; do collect "$job"; done
  done
}
simulate() { build_simulator && play_seeds "$@"; }  # simulate COUNT FIRST
coverage_report() {
  local folder=build/coverage
  llvm-profdata-22 merge -sparse "$folder"/profiles/*.profraw -o "$folder/all.profdata" &&
    llvm-cov-22 export -format=lcov -skip-functions -instr-profile="$folder/all.profdata" \
      "$folder/tests/simulator" >"$folder/all.lcov" &&
    tests/simulation/coverage.py "$folder/missed.txt" <"$folder/all.lcov"
}

# A fuzzer starts from its corpus in the tree; what it adds stays below build/fuzz, for the next run.
fuzz_one() {  # fuzz_one PROGRAM
  local name=${1##*/fuzz_} found
  found=build/fuzz/found/$name
  mkdir -p "$found/corpus"
  if calmly "$1" -max_total_time="${COPPICE_FUZZ_SECONDS:-60}" -timeout=10 -rss_limit_mb=2048 \
    -malloc_limit_mb=64 -print_final_stats=1 -artifact_prefix="$found/" \
    "$found/corpus" "tests/fuzz/corpus/$name" >"$found/log" 2>&1; then
    echo "$name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$found/log") inputs"
    return 0
  fi
  tail -n 40 "$found/log"
  echo "$name: failed. The input is in $found: put it into tests/fuzz/corpus/$name, where the test"
  echo "fuzz.$name replays it; the whole log is $found/log."
  return 1
}
fuzzed() {
  local program jobs=()
  need build fuzz fuzzers || return
  for program in build/fuzz/tests/fuzz/fuzz_*; do
    [[ -f $program && -x $program ]] || continue
    if [ ${#jobs[@]} -ge "$(nproc)" ]; then
      collect "${jobs[0]}"
      jobs=("${jobs[@]:1}")
    fi
    start "${program##*/}" fuzz_one "$program"
    jobs+=("${program##*/}")
  done
  for program in "${jobs[@]}"; do collect "$program"; done
}
