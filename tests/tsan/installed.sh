#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Installs Coppice for ThreadSanitizer as docs/concepts/debugging.md describes. With no flags but the
# package's, a planted race is reported, and the starter runs without a report, also as a cluster.
set -euo pipefail
source=$(realpath "$(dirname "$0")/../..")
. "$source/examples/tickets/ports.sh"
scratch=$(mktemp -d /tmp/tsan-XXXXXX)
running=''
unset COPPICE_CONFIG TSAN_OPTIONS CXXFLAGS LDFLAGS
export PATH=$scratch/prefix/bin:$PATH CMAKE_PREFIX_PATH=$scratch/prefix
export COPPICE_RUNTIME_DIR=$scratch/running

eventually() {  # eventually COMMAND...
  local deadline=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || return 1
    sleep 0.5
  done
}
has_exited() { ! kill -0 "$1"; }
start() {
  "$@" >>log 2>&1 </dev/null &
  running=$!
}
stop() {
  local process=$running
  running=''
  kill -s TERM "$process"
  eventually has_exited "$process" || kill -s KILL "$process"
  wait "$process"
}
trap '[ -z "$running" ] || stop || true; rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM
fail() {
  cat log "$scratch"/report.* 2>/dev/null || true
  echo "FAILED: $1"
  exit 1
}
get() { curl --silent --fail --max-time 10 "http://127.0.0.1:$1/counters/$2"; }

# exercise COUNTER PORT...: adds concurrently to that counter and to many others, and then stops.
exercise() {
  local counter=$1 each urls=()
  for each in "${@:2}"; do
    eventually get "$each" "$counter" || fail "$counter: port $each does not answer"
    urls+=("http://127.0.0.1:$each/counters/$counter"{,'-{n}'})
  done
  coppice load "${urls[@]}" --post '' --header 'Idempotency-Key: {n}' --rate 200 --for 3s \
    --connections 16 --retry --timeout 4m >>log 2>&1 || fail "$counter: coppice load has failed"
  [ "$(get "$2" "$counter")" = '{"value":300}' ] || fail "$counter: the counter is not 300"
  stop || fail "$counter: exit code $?"
  if compgen -G "$scratch/report.*" || grep -E '(WARNING|ERROR|FATAL): ThreadSanitizer' log; then
    fail "$counter: ThreadSanitizer has reported an error"
  fi
  echo "ok      $counter: 600 requests without a report"
}

"$source/dev" install --sanitize thread "$scratch/prefix"
mkdir "$scratch/starter"
cd "$scratch/starter"
cp "$source"/examples/starter/{CMakeLists.txt,starter.cpp,cluster.toml} .

flags=$(pkg-config --cflags --libs "$(find "$scratch/prefix" -name coppice.pc)")
# shellcheck disable=SC2086 # lists of words
${CXX:-c++} -std=c++23 -g1 "$source/tests/tsan/planted_race.cpp" $flags -o planted_race
"$source/tests/tsan/planted_race.sh" ./planted_race
echo "ok      the planted race is reported"

cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=Debug >/dev/null
cmake --build build
grep -q __tsan_write build/CMakeFiles/starter.dir/starter.cpp.o || fail "the starter is not instrumented"
export TSAN_OPTIONS=log_path=$scratch/report

free_port
start build/starter --listen "127.0.0.1:$port" --data starter.db
exercise alone "$port"

for shown in 7100 8100 8080; do
  free_ports 5
  sed -i "s/{$shown+n}/{$port+n}/" cluster.toml
done
coppice cert init certificates --cluster starter >>log || fail "coppice cert init has failed"
coppice cert issue certificates node >>log || fail "coppice cert issue has failed"
start coppice up
exercise cluster "$port" $((port + 1)) $((port + 2))
