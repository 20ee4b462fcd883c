# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# What `./dev lint` and `./dev test` run, and CI with them: sourced after running.sh.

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
    tests/layout/compile_alone.py build/gcc-asan <<<"$files"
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
  need build test deterministic_tests && computing_tests test "tools|$slow|$other_commands"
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
Tests are named SUITE.FILE, as in supervision.restart_test. To list them: ctest --preset test -N
Tests with the labels $other_commands belong to ./dev ci and ./dev check."
  need build test "${targets[@]}" && suite test "${selection[@]}"
}

# shellcheck disable=SC2034 # ci.sh and checks.sh use it
process_programs=(test_engines kafka_service kafka_mock transfers_service browser_service
  traffic_service upgrade_service)
# The long examples, the runbooks, the smoke tests and the browser tests. Their programs must exist.
process_tests() {  # process_tests PRESET COUNT: runs COUNT tests at a time
  need cmake/packages.sh browser docs  # only the browser tests depend on them
  suite "$1" --parallel $((2 * $2)) --label-regex '^processes$' --fixture-exclude-setup .
}
