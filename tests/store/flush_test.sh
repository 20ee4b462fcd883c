#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Between two numbers that examples/hits prints the disk has flushed the later one: the kernel's own
# record of its system calls. Usage: flush_test.sh HITS
set -u
export LC_ALL=C ASAN_OPTIONS=detect_leaks=0  # that check cannot run in a traced process
hits=${1:?usage: flush_test.sh HITS}
folder=$(mktemp -d) || exit 2
trap 'rm -rf "$folder"' EXIT

if ! strace -o /dev/null true; then
  echo "skipped: strace cannot trace a process here"
  exit 77
fi

# The timeout only ends a hang. It also passes the signal from `kill` on to the traced program.
timeout -s TERM 60 strace -f -e trace=fsync,fdatasync,write -o "$folder/calls" \
  "$hits" --data "$folder/hits.db" >"$folder/out" 2>"$folder/err" &
tracer=$!
has_two_numbers() { grep -qs '^/home: 2 visits' "$folder/out"; }
while kill -0 "$tracer" 2>/dev/null && ! has_two_numbers; do sleep 0.1; done
kill "$tracer" 2>/dev/null
wait "$tracer"
awk '
  /f(data)?sync\(.*= 0$|f(data)?sync resumed.*= 0$/ { flushed = 1 }
  /write\(1, "\/home: [0-9]/ {
    ++told
    if (!flushed) { print "told before it was on the disk: " $0; bad = 1 }
    flushed = 0
  }
  END {
    print told + 0 " numbers, each after a flush of its own"
    exit bad || told < 2
  }' "$folder/calls" || { tail -n 20 "$folder/err" "$folder/calls"; exit 1; }
