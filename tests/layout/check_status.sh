#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# `./dev check status` shows a pass only for the commit on which all of a check's tests have run.
set -u
ci=$(cd "$(dirname "$0")/../../.ci" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
cd "$root" || exit 1
# shellcheck source=../../.ci/running.sh
. "$ci/running.sh"
# shellcheck source=../../.ci/status.sh
. "$ci/status.sh"
wrong=0

commit() {
  git add -A && git -c user.name=test -c user.email=test@test.invalid commit -q --allow-empty -m "$1"
}
shows() {  # shows PATTERN WHAT
  local row
  row=$(print_status example | tail -n 1)
  grep -qE "^example +$1\$" <<<"$row" && return
  printf '%s: expected "%s" in\n%s\n' "$2" "$1" "$row"
  wrong=1
}
skip() { return 77; }
pass_and() { step true && "$@"; }
in_background() { start job "$@" && collect job; }
ctest_of() {  # ctest_of NAME=SCRIPT...: runs ctest on such tests
  local test
  mkdir -p build/mock
  for test; do
    echo "add_test(${test%%=*} sh -c [[${test#*=}]])"
    echo "set_tests_properties(${test%%=*} PROPERTIES SKIP_RETURN_CODE 77)"
  done >build/mock/CTestTestfile.cmake
  suite mock >/dev/null
}

cat >CMakePresets.json <<'END'
{"version": 3,
 "configurePresets": [{"name": "mock", "binaryDir": "build/mock"}],
 "testPresets": [{"name": "mock", "configurePreset": "mock", "output": {"outputOnFailure": true}}]}
END
git init -q . && echo build >.gitignore && commit first || exit 1
first=$(git rev-parse --short=8 HEAD)
shows 'not run' "before any run"
recorded example step true
shows "passed .* 0  $first \(HEAD\)" "a pass"
recorded example pass_and step skip
shows "passed .* 1  $first \(HEAD\)" "a pass with a skipped test"
recorded example step skip
shows 'skipped .*' "all tests are skipped"
recorded example pass_and step false
shows 'FAILED .*' "a failure replaces a pass"
recorded example pass_and need false
shows 'FAILED .*' "a build fails"
recorded example in_background all_pass pass_and step false
shows 'FAILED .*' "a step fails in the background"
recorded example in_background all_pass step true
shows 'passed .*' "earlier failures do not count"
recorded example ctest_of build_it=true 'first=true' 'second=exit 77'
shows 'passed .* 1  .*' "ctest passes one test and skips one"
recorded example ctest_of build_it=true 'first=exit 77'
shows 'skipped .*' "ctest only builds"
recorded example ctest_of 'first=echo 100% tests passed, 0 tests failed out of 3; false'
shows 'FAILED .*' "a failed test prints a summary of its own"
(
  calmly() { echo '100% tests passed out of 3'; }
  recorded example suite mock >/dev/null
)
shows 'passed .*' "the summary of CTest 4.4"
(recorded example exit 1)
shows 'unfinished .*' "an interrupted run replaces a pass"

recorded example step true
commit second
shows "passed .* $first \(1 behind HEAD\)" "a later commit"
recorded example step commit third
shows 'passed .*, with uncommitted changes' "HEAD moves during the run"
copied_commit=$(git rev-parse HEAD~) recorded example step true
shows 'passed .*, with uncommitted changes' "HEAD has moved since the checkout was copied"
echo text >notes
recorded example step true
shows 'passed .* \(HEAD\), with uncommitted changes' "a file is not committed"
exit $wrong
