# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The phases of `./dev test` and `./dev ci`: sourced after running.sh and seeds.sh.
# No build runs beside tests, because its disk writes delay the tests that use real time.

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
  step formatted
  step scripts_checked
}

new_code_tidy() { configure lint && cmake/fast_allocator.sh tests/layout/new_code.sh build/lint; }
# Unity builds and precompiled headers hide a missing #include.
new_code_alone() {
  local files
  configure gcc-asan && files=$(tests/layout/new_code.sh --list) &&
    cmake/fast_allocator.sh tests/layout/compile_alone.py build/gcc-asan <<<"$files"
}
linted() {
  styled
  step new_code_tidy
  step new_code_alone
}

quick() {
  need build test tests/all quick_examples &&
    suite test --label-exclude '^(compile_fail|install|long|runbooks|servers)$'
}
# The tests with the labels `layout` and `kubernetes` check files, so `quick` has covered them.
sanitized() {
  need build asan all && suite asan --label-exclude '^(compile_fail|install|kubernetes|layout|servers)$'
}
concurrent() { need build tsan concurrency_tests && suite tsan --label-regex concurrency; }
installed_targets=(coppice_{runtime_testing,command,etcd,postgresql,rabbitmq,kafka})
# What users have: the libraries, the command, the examples. And coroutines, which g++ 12 gets wrong.
shipped() {
  need build gcc "${installed_targets[@]}" examples/all &&
    suite gcc --label-regex '^(compile_fail|install)$'
  need build gcc-coroutines test_coroutines && suite gcc-coroutines --label-regex '^coroutines$'
}
smoke_tests() {
  need build asan test_engines stock kafka_service kafka_mock hooks catalog transfers_service &&
    suite asan --parallel 5 --label-regex '^smoke$'
}
browser_test() {
  need cmake/packages.sh browser && need build asan browser_service &&
    suite asan --label-regex '^browser$'
}

test_phases() {
  phase "clang-format, shellcheck" styled
  phase "tests, clang" quick
}

# These checks only compute, so they use the cores while the tests of CI wait.
background_checks() {
  step new_code_tidy
  step new_code_alone
  simulate 500 1
}
# Debian has no Helm. Without it, the test of the chart reports a skip.
provide_helm() {
  PATH=$PATH:$PWD/build/helm/bin
  command -v helm >/dev/null || ! command -v micromamba >/dev/null ||
    timeout 300 micromamba create --yes --quiet --prefix "$PWD/build/helm" --override-channels \
      -c conda-forge kubernetes-helm=4
}
ci_phases() {
  provide_helm
  test_phases
  start background when_idle all_pass background_checks
  phase "ASan and UBSan, clang" sanitized
  phase "etcd, PostgreSQL, RabbitMQ, Prometheus" smoke_tests
  phase "tests in Chromium" browser_test
  phase "g++" shipped
  phase "ThreadSanitizer, clang" concurrent
  phase "the rest of clang-tidy, changed sources with g++, and simulations" collect background
}
