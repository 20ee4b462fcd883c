#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# continue_store.sh BUILD COMMAND...: BUILD's examples/starter and another build of it, which COMMAND
# starts, take turns on one store. Each is killed, so the next one also recovers the store's log.
# shellcheck disable=SC2154 # free_port sets $port
set -euo pipefail
native=$1
shift
# shellcheck source=examples/tickets/ports.sh
. "$(dirname "$0")/../../examples/tickets/ports.sh"
scratch=$(mktemp -d) pid=''
trap 'kill_starter; rm -rf "$scratch"' EXIT

fail() { echo "FAILED: $1" && cat "$scratch/log" && exit 1; }

kill_starter() {
  [ -z "$pid" ] || { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true
  pid=''
}

request() { curl -s --noproxy '*' --max-time 60 "$@" "http://127.0.0.1:$port/counters/caf%C3%A9"; }

# switch_to COMMAND...
switch_to() {
  local deadline=$((SECONDS + 120))
  kill_starter
  free_port
  "$@" --listen "127.0.0.1:$port" --data "$scratch/starter.db" >>"$scratch/log" 2>&1 &
  pid=$!
  until request --fail >/dev/null; do
    if ! kill -0 "$pid" || [ $SECONDS -ge $deadline ]; then fail "$* does not answer"; fi
    sleep 0.2
  done
}

# add IDEMPOTENCY_KEY AMOUNT EXPECTED_TOTAL
add() {
  local reply
  reply=$(request -H "Idempotency-Key: $1" --json "{\"amount\":$2}") || true
  [ "$reply" = "{\"value\":$3}" ] || fail "the request '$1' got '$reply' instead of the total $3"
}

switch_to "$native/examples/starter/starter"
add first 200 200
add second 30 230

switch_to "$@"
add first 200 200
add third 4 234
add fourth 1000 1234
"$native/runtime/coppice" store backup "$scratch/backup.db" --data "$scratch/starter.db"

switch_to "$native/examples/starter/starter"
add third 4 234
add fifth 1 1235
echo "Each build has continued the other's counter, and has recognised its requests."
