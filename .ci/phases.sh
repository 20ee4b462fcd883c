# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The phases of `./dev test` and `./dev ci`: sourced after running.sh, seeds.sh and install.sh.
# No build runs beside tests, because its disk writes delay the tests that use real time.
# shellcheck disable=SC2154 # installed_targets, ci_seeds

sources() { git ls-files -co --exclude-standard -- "$@"; }
formatted() {
  if ! command -v clang-format-16 >/dev/null; then
    echo "The format is not looked at: this system has no clang-format-16, and others differ."
    return 77
  fi
  sources '*.hpp' '*.cpp' | xargs -P "$(nproc)" -n 50 clang-format-16 --dry-run --Werror
}
scripts_checked() {
  git grep -lE '^#(!.*(bash|/sh)| shellcheck shell=bash)$' -- ':!*.md' |
    xargs shellcheck -x -S warning -P SCRIPTDIR
}
styled() {
  [ -e .git ] || fatal "the lint needs a git checkout; ./dev test --all works without one"
  step formatted
  step scripts_checked
  need configure test && suite test --label-regex '^lint$'
}

new_code_tidy() { configure lint && cmake/fast_allocator.sh tests/layout/new_code.sh build/lint; }
# Unity builds and precompiled headers hide a missing #include.
new_code_alone() {
  local files
  configure gcc-asan && files=$(tests/layout/new_code.sh --list) &&
    cmake/fast_allocator.sh tests/layout/compile_alone.py build/gcc-asan <<<"$files"
}
new_code_linted() {
  step new_code_tidy
  step new_code_alone
}
linted() {
  styled
  new_code_linted
}

# The labels that no form of `./dev test` runs, and those that only a pattern selects.
other_commands='compile_fail|install|lint|servers'
slow='long|runbooks'

deterministic() {
  need build test deterministic_tests &&
    suite test --parallel "$(nproc)" --label-exclude "^(real_time|tools|$slow|$other_commands)\$"
}
with_real_time() {
  need build test tests/all quick_examples && both_kinds test "$slow|$other_commands"
}
# Reads the names of tests, and prints the targets that build their programs.
targets_of_tests() {
  local known layer
  known=$(ninja -C build/test -t targets all)
  cut -d . -f 1 | sort -u | while read -r layer; do
    if [ "$layer" != examples ] && grep -q "^${layer}_tests:" <<<"$known"; then
      echo "${layer}_tests"
    else
      echo all
    fi
  done
}
matching() {  # matching PATTERN
  local selection=(--tests-regex "$1" --label-exclude "^($other_commands)\$") targets
  need configure test || return
  mapfile -t targets < <(ctest --preset test --show-only "${selection[@]}" 2>/dev/null |
    sed -nE 's/^ +Test +#[0-9]+: //p' | targets_of_tests)
  [ ${#targets[@]} -gt 0 ] || fatal "the regular expression '$1' is invalid, or matches no test of ./dev test.
Tests are named SUITE.FILE, as in supervision.restart_test. To list them: ctest --preset test -N"
  need build test "${targets[@]}" && suite test "${selection[@]}"
}

# Under ASan, the flood has a weaker memory bound, and the allocators are off. The chart's test only
# checks files.
unsanitized() {
  need build test test_runtime_real_time test_actors coppice_command &&
    suite test --parallel 1 \
      --tests-regex '^(runtime\.flood_test|actors\.(pool|slab)_test\.real_time|kubernetes\.chart)$'
}
sanitized() { need build asan all && both_kinds asan "kubernetes|layout|$other_commands"; }
concurrent() { need build tsan concurrency_tests && suite tsan --label-regex concurrency; }
# What users have: the libraries, the command, the examples. And coroutines, which g++ 12 gets wrong.
shipped() {
  need build gcc "${installed_targets[@]}" examples/all &&
    suite gcc --label-regex '^(compile_fail|install)$'
  need build gcc-coroutines test_coroutines && suite gcc-coroutines --label-regex '^coroutines$'
}
smoke_tests() {
  need build asan test_engines stock kafka_service kafka_mock hooks catalog transfers_service \
    lockers &&
    suite asan --parallel 5 --label-regex '^smoke$'
}
browser_test() {
  need cmake/packages.sh browser docs && need build asan browser_service &&
    suite asan --label-regex '^browser$'
}

# Debian has no Helm. Without it, the test of the chart reports a skip.
provide_helm() {
  PATH=$PATH:$PWD/build/helm/bin
  command -v helm >/dev/null || ! command -v micromamba >/dev/null ||
    timeout 300 micromamba create --yes --quiet --prefix "$PWD/build/helm" --override-channels \
      -c conda-forge kubernetes-helm=4
}

# shellcheck disable=SC2034 # ./dev uses it
ci_phases=(style test unsanitized asan smoke browser gcc tsan lint seeds)
run_ci_phase() {
  case $1 in
    style) styled ;;
    test) deterministic ;;
    unsanitized) provide_helm; unsanitized ;;
    asan) sanitized ;;
    smoke) smoke_tests ;;
    browser) browser_test ;;
    gcc) shipped ;;
    tsan) concurrent ;;
    lint) new_code_linted ;;
    seeds) play_seeds "$ci_seeds" 1 ;;
  esac
}
record_ci_phase() { recorded "ci:$1" phase "$1" run_ci_phase "$1"; }
run_ci_phases() {  # run_ci_phases PHASE...
  local name
  for name; do
    [ "$name" != seeds ] || build_simulator
    record_ci_phase "$name"
  done
}
background_phases() {
  record_ci_phase lint
  record_ci_phase seeds
}
# The phases `lint` and `seeds` only compute, so they use the cores while the tests of CI wait.
whole_ci() {
  run_ci_phases style test unsanitized
  phase "the optimised simulations" build_simulator
  start background when_idle all_pass background_phases
  run_ci_phases asan smoke browser gcc tsan
  phase "the rest of lint and seeds" collect background
}
