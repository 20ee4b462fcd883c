#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# planted_outcomes.sh PROGRAM: a test program exits with 0 only if it ran test cases and all passed.
set -u
program=$1 failed=0

expect() {  # expect CODE OPTION
  local output code
  output=$("$program" "$2" 2>&1)
  code=$?
  [ "$code" = "$1" ] && return
  printf '%s: exit code %s, expected %s\n%s\n' "$2" "$code" "$1" "$output"
  failed=1
}

expect 0 --test-case=passes
expect 0 --list-test-cases
expect 77 --test-case=passes,skips
expect 1 --test-case=fails,skips
expect 1 --test-case=missing
expect 1 '--source-file=*/missing_test.cpp'
for use in 'starts a thread' 'opens a socket' sleeps; do
  expect 0 "--test-case=$use"
  COPPICE_ONE_THREAD=1 expect 1 "--test-case=$use"
done
COPPICE_ONE_THREAD=1 expect 0 '--test-case=has limited processor time'
COPPICE_ONE_THREAD=1 expect 0 --test-case=passes
exit $failed
