# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The phases of `./dev ci`, and their order: sourced last. docs/internals/testing.md lists them.
#
# Tests that use real time leave the cores idle for much of their time. Builds and tests that only
# compute therefore run beside them, with the lowest priority.
# shellcheck disable=SC2154 # installed_targets, ci_seeds, other_commands, memory_tree, job_of

ci_phases=(style test programs unsanitized processes asan-build asan asan-threads tsan-build tsan
  gcc-build gcc seeds lint)
# The phase that builds what another phase runs.
declare -A build_phase_of=([unsanitized]=programs [processes]=programs [seeds]=programs
  [asan]=asan-build [asan-threads]=asan-build [tsan]=tsan-build [gcc]=gcc-build)

# Debian has no Helm. Without it, the test of the chart reports a skip.
provide_helm() {
  PATH=$PATH:$PWD/build/helm/bin
  command -v helm >/dev/null || ! command -v micromamba >/dev/null ||
    timeout 300 micromamba create --yes --quiet --prefix "$PWD/build/helm" --override-channels \
      -c conda-forge kubernetes-helm=4
}
# Under ASan, the flood has a weaker memory bound, and the allocators are off. The tests with the label
# `tools` only inspect files.
unsanitized() {
  provide_helm
  suite test --parallel 1 --tests-regex '^(runtime\.flood_test|actors\.(pool|slab)_test\.real_time)$'
  suite test --label-regex '^tools$'
}

not_under_asan="simulation|processes|tools|layout|$other_commands"
ci_phase() {  # ci_phase NAME
  case $1 in
    style) styled ;;
    test) deterministic ;;
    programs) compiles test all simulator "${process_programs[@]}" ;;
    unsanitized) unsanitized ;;
    processes) process_tests test 4 ;;
    asan-build) in_memory compiles asan tests/all quick_examples booking_test fleet_test ;;
    asan) in_memory computing_tests asan "$not_under_asan" ;;
    asan-threads) in_memory real_time_tests asan "$not_under_asan" ;;
    tsan-build) in_memory compiles tsan concurrency_tests ;;
    tsan) in_memory suite tsan --label-regex concurrency ;;
    # What users have: the libraries, the command, the examples. And coroutines, of which g++ gets some wrong.
    gcc-build) in_memory compiles gcc "${installed_targets[@]}" examples/all test_coroutines ;;
    gcc) in_memory suite gcc --label-regex '^(compile_fail|install|coroutines)$' ;;
    seeds) has_simulator=true play_seeds "$ci_seeds" 1 ;;
    lint) new_code_linted ;;
  esac
}

background_phases=()
is_in_background() { [[ " ${background_phases[*]} " == *" $1 "* ]]; }

# Programs from an earlier build must not run if this build has failed.
ci_phase_if_built() {  # ci_phase_if_built NAME
  local needed=${build_phase_of[$1]:-}
  if [ -z "$needed" ] || need has_passed "$needed"; then
    ci_phase "$1"
  else
    echo "Not run, because the phase $needed has failed."
  fi
}
await_phase() {  # await_phase NAME
  if is_in_background "$1"; then
    while ! has_finished "$1" && kill -0 "${job_of[background]:-}" 2>/dev/null; do sleep 1; done
  else
    run_ci_phases "$1"
  fi
}
# Runs each phase once, after the phase that builds its programs.
run_ci_phases() {  # run_ci_phases NAME...
  local name needed
  for name; do
    ! has_finished "$name" || continue
    needed=${build_phase_of[$name]:-}
    [ -z "$needed" ] || await_phase "$needed"
    measured "$name" recorded "ci:$name" phase "$name" ci_phase_if_built "$name"
  done
}

run_background_phases() {
  [ -z "$memory_tree" ] || export TMPDIR=$memory_tree/build/tmp
  run_ci_phases "${background_phases[@]}"
}
whole_ci() {
  local name
  begin_report
  run_ci_phases style test programs
  background_phases=(seeds lint)
  ! create_memory_tree || background_phases=(asan-build tsan-build gcc-build asan seeds lint)
  start background when_idle run_background_phases
  for name in "${ci_phases[@]}"; do is_in_background "$name" || run_ci_phases "$name"; done
  printf '\n== Waiting for the phases in the background\n'
  wait "${job_of[background]}"
  cat build/jobs/background.log
  count_phases "${ci_phases[@]}"
  print_report total "${ci_phases[@]}"
}

part_of_ci() {  # part_of_ci NAME...
  local name ran=()
  begin_report
  run_ci_phases "$@"
  for name in "${ci_phases[@]}"; do ! has_finished "$name" || ran+=("$name"); done
  count_phases "${ran[@]}"
  print_report sum "${ran[@]}"
}
