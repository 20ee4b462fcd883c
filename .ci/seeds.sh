# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The seeded simulations and the fuzzers: sourced after running.sh.

# The names of the test files that take their seeds from the environment.
simulations() { grep -l '"seeds.hpp"' tests/simulation/*_test.cpp | xargs -r basename -s .cpp; }
seeds_preset="test"
play_seeds() {  # play_seeds NAME COUNT FIRST
  local log=build/$seeds_preset/$1.$3.log begin=$SECONDS code
  # The timeout only ends a simulation that hangs. In CI, a simulation also waits for builds.
  env -u COPPICE_SEED COPPICE_SEEDS="$2" COPPICE_FIRST_SEED="$3" \
    timeout --foreground $((1200 + 5 * $2)) cmake/fast_allocator.sh \
    "build/$seeds_preset/tests/simulator" --source-file="*/$1.cpp" >"$log" 2>&1
  code=$?
  echo "$1, seeds $3 to $(($3 + $2 - 1)): exit code $code after $((SECONDS - begin)) s"
  [ $code -ne 0 ] || return 0
  tail -n 60 "$log"
  echo "The whole output is in $log. To replay a seed: ./dev replay SEED $1"
  return $code
}
simulate() {  # simulate COUNT FIRST: each core plays an equal share of each simulation
  local share=$((($1 - 1) / $(nproc) + 1)) end=$(($2 + $1)) names name from
  need build "$seeds_preset" simulator || return
  names=$(simulations)
  need test -n "$names" || return
  echo "Playing $1 seeds from $2; to repeat: ./dev simulate $1 $2"
  for name in $names; do
    for ((from = $2; from < end; from += share)); do
      start "$name.$from" play_seeds "$name" $((end - from < share ? end - from : share)) $from
    done
    for ((from = $2; from < end; from += share)); do collect "$name.$from"; done
  done
}
coverage_report() {
  local folder=build/coverage
  llvm-profdata merge -sparse "$folder"/profiles/*.profraw -o "$folder/all.profdata" &&
    llvm-cov export -format=lcov -skip-functions -instr-profile="$folder/all.profdata" \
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
