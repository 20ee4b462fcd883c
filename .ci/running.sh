# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# How ./dev builds, runs tests, and counts and times them: sourced.

passed=0 failed=0 skipped=0
build_seconds=0
test_times=()  # of the current phase, each as "SECONDS NAME"

fatal() {
  echo "error: $1" >&2
  exit 1
}

packages() { cmake/packages.sh "$@" || exit 1; }

configure() {  # configure PRESET
  local fresh=() version
  version=$(cmake --version 2>/dev/null | awk 'NR == 1 { print $3 }')
  printf '4.4\n%s\n' "$version" | sort --check=quiet --version-sort ||
    fatal "Coppice needs CMake 4.4, and found ${version:-none}; docs/platforms.md says how to install it"
  # CMake that finds another compiler in a preset would forget what else the preset says.
  cmp -s CMakePresets.json "build/$1/presets" 2>/dev/null || fresh=(--fresh)
  cmake --preset "$1" "${fresh[@]}" >/dev/null && cp CMakePresets.json "build/$1/presets"
}

# Counts a command's time as build time.
building() {
  local begin=$SECONDS code
  "$@"
  code=$?
  build_seconds=$((build_seconds + SECONDS - begin))
  return $code
}
# One compiler for each core, as long as each gets about 2 GiB of memory.
build_jobs() {
  awk -v cores="$(nproc)" '$1 == "MemTotal:" { fit = int($2 / 2097152) + 1
    print (fit < cores ? fit : cores) }' /proc/meminfo
}
build() {  # build PRESET TARGET...
  building configure "$1" &&
    building cmake --build --preset "$1" --target "${@:2}" \
      --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-$(build_jobs)}"
}

# Runs a command where the sanitizers' shadow memory can be mapped: a kernel may randomize
# addresses more widely than they expect.
calmly() { if setarch -R true 2>/dev/null; then setarch -R "$@"; else "$@"; fi; }

# Runs ctest, and adds its results to the totals. A failed test is never retried.
suite() {  # suite PRESET CTEST-ARGS...
  local preset=$1 log=build/$1/ctest.$BASHPID.log code total bad=0 skips builds
  shift
  calmly ctest --preset "$preset" --no-tests=error --no-label-summary "$@" 2>&1 | tee "$log"
  code=${PIPESTATUS[0]}
  # The output of a failed test can contain a summary too. CTest 4.4 omits "0 tests failed".
  local summary='passed(, ([0-9]+) tests failed)? out of ([0-9]+)'
  if [[ $(grep '% tests passed' "$log" | tail -n 1) =~ $summary ]]; then
    bad=${BASH_REMATCH[2]:-0} total=${BASH_REMATCH[3]}
    # ctest counts skipped tests as passed, and also the fixtures that only build.
    skips=$(grep -cE '^\s+[0-9]+ - \S+ \(Skipped\)' "$log")
    builds=$(grep -cE ' Test +#[0-9]+: build_\S+ \.* +Passed' "$log")
    passed=$((passed + total - bad - skips - builds)) skipped=$((skipped + skips))
  fi
  [ "$code" -eq 0 ] || [ "$bad" -gt 0 ] || bad=1
  failed=$((failed + bad))
  mapfile -t -O ${#test_times[@]} test_times < <(
    sed -nE 's/^.* Test +#[0-9]+: (\S+) .* ([0-9]+)\.[0-9]+ sec$/\2 \1/p' "$log")
  mv "$log" "build/$preset/ctest.log"  # only now, because two runs can share a build
}

# These three take a preset, and the labels to exclude. Tests that only compute run one on each core.
computing_tests() { suite "$1" --parallel "$(nproc)" --label-exclude "^(real_time|$2)\$"; }
real_time_tests() { suite "$1" --label-regex '^real_time$' --label-exclude "^($2)\$"; }
both_kinds() {
  computing_tests "$@"
  real_time_tests "$@"
}

count_result() {  # count_result EXIT-CODE NAME
  case $1 in
    0) passed=$((passed + 1)) ;;
    77) skipped=$((skipped + 1)) ;;
    *)
      failed=$((failed + 1))
      echo "FAILED with exit code $1: $2"
      ;;
  esac
}
count_test() {  # count_test EXIT-CODE SECONDS NAME
  count_result "$1" "$3"
  test_times+=("$2 $3")
}
# Runs a command that is one test by itself.
step() {
  local begin=$SECONDS
  "$@"
  count_test $? $((SECONDS - begin)) "$*"
}
compiles() {  # compiles PRESET TARGET...: a build that counts as a test
  build "$@"
  count_result $? "the build of $1"
}
# Runs a command that the following tests depend on. Only its failure is counted.
need() { "$@" || { failed=$((failed + 1)); return 1; }; }

# start NAME COMMAND...: runs a command in the background, with its output in build/jobs/NAME.log.
# `collect NAME` waits for it, prints the output and counts it as one test.
declare -A job_of
start() {
  local job=build/jobs/$1
  mkdir -p build/jobs
  rm -f "$job.seconds"
  (
    trap 'exit 130' INT  # a background job would ignore Ctrl-C
    begin=$SECONDS
    "${@:2}"
    code=$?
    echo $((SECONDS - begin)) >"$job.seconds"
    exit $code
  ) >"$job.log" 2>&1 </dev/null &
  job_of[$1]=$!
}
collect() {
  local code
  wait "${job_of[$1]}"
  code=$?
  cat "build/jobs/$1.log"
  count_test $code "$(cat "build/jobs/$1.seconds" 2>/dev/null || echo 0)" "$1"
}
# Ends all processes that descend from one. Each is paused first, so that it starts no further one.
end_descendants() {  # end_descendants PID
  local child
  for child in $(pgrep --parent "$1"); do
    kill -s STOP "$child" 2>/dev/null || continue
    end_descendants "$child"
    kill -s TERM "$child" && kill -s CONT "$child"
  done 2>/dev/null
}
# For `start`: the command gets only the processor time that nothing else wants.
when_idle() {
  export COPPICE_IDLE_WAIT=3600  # the seconds that the command adds to its timeouts
  chrt --idle --pid 0 $BASHPID 2>/dev/null || renice -n 19 -p $BASHPID >/dev/null
  "$@"
}
# For `start`: succeeds if all steps of the command pass.
all_pass() {
  failed=0
  "$@"
  [ "$failed" -eq 0 ]
}

minutes() { printf '%d.%d' $(($1 / 60)) $(($1 % 60 / 6)); }
slowest() {  # slowest COUNT: reads lines of "SECONDS NAME"
  sort -rn | awk -v count="$1" 'NF && NR <= count { seconds = $1; $1 = ""; printf "%6d s %s\n", seconds, $0 }'
}

phase() {  # phase TITLE COMMAND...
  local title=$1 begin=$SECONDS built=$build_seconds taken
  shift
  printf '\n== %s\n' "$title"
  test_times=()
  "$@"
  taken=$((SECONDS - begin)) built=$((build_seconds - built))
  if [ ${#test_times[@]} -gt 0 ]; then
    printf '\nThe slowest tests:\n'
    printf '%s\n' "${test_times[@]}" | slowest 10
  fi
  printf '== %s: %s minutes (build %s, tests %s)\n' "$title" "$(minutes $taken)" \
    "$(minutes $built)" "$(minutes $((taken - built)))"
}

finish() {
  printf '\n%d passed, %d failed' "$passed" "$failed"
  [ "$skipped" -eq 0 ] || printf ', %d skipped' "$skipped"
  echo
  [ "$failed" -eq 0 ]
  exit
}
