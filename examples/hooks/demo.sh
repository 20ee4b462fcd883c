#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Hooks are sent three times as fast as their receiver takes them, while the store, a node, the door,
# two couriers and the receiver are killed. Exits with 0 only if each hook that was accepted has been
# received or is a dead letter. Usage: demo.sh BUILD_DIRECTORY [HOOKS]
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/hooks/hooks" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [HOOKS] (with examples/hooks/hooks in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd) hooks=${2:-20000}
. "$(dirname "$0")/../tickets/hall.sh"
receiver=
close_all() {
  [ -z "$receiver" ] || { kill -KILL "$receiver" && wait "$receiver"; } 2>/dev/null
  close_hall
  rm -rf "$folder"
}
trap close_all EXIT
trap 'exit 130' INT TERM
fail() {
  echo "DEMO FAILED: $1"
  tail -n 30 up.log | cut -c 1-200
  exit 1
}
receive() {
  hooks_world --receiver "127.0.0.1:$inbox" --file received.txt >>receiver.log 2>&1 &
  receiver=$!
}
lines() { wc -l <"$1" 2>/dev/null || echo 0; }
has_lines() { [ "$(lines "$1")" -ge "$2" ]; }
uses_kafka() { [[ " ${COPPICE_SERVERS:-} " == *' kafka '* ]]; }
backlog() {
  coppice queue | awk '$NF == "LAG" {has_lag = 1}
    $1 == "hooks" && $2 ~ /^[0-9]/ {lag = has_lag ? $NF : 0; print lag == "unknown" ? lag : $2 + $4 + lag}'
}
is_empty() {
  [ "$(backlog)" = 0 ] || return
  # The nodes measure the lag only every two seconds.
  ! uses_kafka || { sleep 3 && [ "$(backlog)" = 0 ]; }
}
kill_store() {
  if uses_kafka && [ -z "${KAFKA_BOOTSTRAP:-}" ]; then interrupt_mock_broker || return; fi
  case " ${COPPICE_SERVERS:-} " in *' rabbitmq '*) kill_server rabbitmq && return ;; esac
  case " ${COPPICE_SERVERS:-} " in *' etcd '*) kill_server etcd && return ;; esac
  kill -KILL "$(pgrep -f "store serve --data $folder/hooks.db")" && echo "the store has been killed"
}

echo "Hooks are taken, written down and delivered, examples/hooks/cluster.toml."
free_port && inbox=$port
open_hall hooks || fail "the nodes have not come up"
touch accepted.txt received.txt
receive
hooks_world --send "$hooks" --door "127.0.0.1:$door" --receiver "127.0.0.1:$inbox" \
  --file accepted.txt >sender.log 2>&1 &
sender=$!
part=0
for what in alpha:/hooks/couriers/1 alpha:/hooks/couriers/2 store receiver front:/hooks/door/1 beta; do
  part=$((part + 1))
  until_so has_lines accepted.txt $((hooks * part / 8)) || fail "the door takes no more hooks"
  echo "$(lines accepted.txt) accepted, $(lines received.txt) received, $(backlog) wait"
  case $what in
    store) kill_store || fail "no store runs" ;;
    receiver)
      { kill -KILL "$receiver" && wait "$receiver"; } 2>/dev/null
      echo "the receiver is away for 5 s"
      sleep 5 && receive
      ;;
    *) coppice kill $what || fail "$what could not be killed" ;;
  esac
done
wait "$sender" || fail "the sender has given up: $(tail -n 3 sender.log)"
echo "$(lines accepted.txt) accepted, $(lines received.txt) received, $(backlog) wait"
limit=$((hooks / 100 + 60)) until_so is_empty || fail "hooks are left over: $(coppice queue)"
coppice queue
letters=$(coppice queue dead hooks | tail -n +2 | awk '{print $1}')
for number in $letters; do
  coppice queue show hooks "$number" | sed -n 's/^event *\["\([0-9]*\)".*/\1/p'
done | sort >dead.txt
sort -u accepted.txt >accepted && sort received.txt >all && uniq all >received
missing=$(sort -u received dead.txt | comm -23 accepted - | wc -l)
twice=$(($(lines all) - $(lines received)))
close_hall || fail "the nodes have not stopped in order"
[ "$(lines accepted)" = "$hooks" ] || fail "$(lines accepted) of $hooks hooks were accepted"
[ "$missing" = 0 ] || fail "$missing hooks were accepted, and are neither received nor dead letters"
echo "DEMO PASSED: $(lines accepted) accepted = $(lines received) received + $(lines dead.txt) dead" \
  "letters, none missing; $twice were sent twice."
