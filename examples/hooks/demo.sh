#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Hooks are sent three times as fast as their receiver takes them, while nodes, actors, the store and
# the receiver are killed. Exits with 0 only if each hook that was accepted has been received or is a
# dead letter. Usage: demo.sh BUILD_DIRECTORY [HOOKS]    HOOKS is rounded up to a multiple of 8
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/hooks/hooks" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [HOOKS] (with examples/hooks/hooks in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd) rate=$(((${2:-20000} + 7) / 8))
hooks=$((8 * rate))
. "$(dirname "$0")/../tickets/hall.sh"
receiver='' sender=''
close_all() {
  [ -z "$sender" ] || { kill -KILL "$sender" && wait "$sender"; } 2>/dev/null
  [ -z "$receiver" ] || { kill -KILL "$receiver" && wait "$receiver"; } 2>/dev/null
  close_hall
  rm -rf "$folder"
}
trap close_all EXIT
trap 'exit 130' INT TERM
receive() {
  hooks_world --receiver "127.0.0.1:$inbox" --file received.txt >>receiver.log 2>&1 &
  receiver=$!
}
lines() { wc -l <"$1" 2>/dev/null || echo 0; }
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
kill_a_server() {
  if uses_kafka && [ -z "${KAFKA_BOOTSTRAP:-}" ]; then interrupt_mock_broker || return; fi
  case " ${COPPICE_SERVERS:-} " in
    *' rabbitmq '*) kill_server rabbitmq ;;
    *' etcd '*) kill_server etcd ;;
  esac
}

echo "Hooks are taken, written down and delivered, examples/hooks/cluster.toml."
free_port && inbox=$port
open_hall hooks || fail "the nodes have not come up"
touch received.txt
receive
coppice load "http://127.0.0.1:$door/?id={n}&url=http://127.0.0.1:$inbox/" --post hello \
  --rate $rate --for 8s --retry --timeout 3m --accepted accepted.txt >sender.log 2>&1 &
sender=$!
faults=kill,actor,store
[[ ! ${COPPICE_SERVERS:-} =~ etcd|postgresql ]] || faults=kill,actor
kill_a_server || fail "no server could be killed"
coppice chaos --seed 1 --faults $faults --for 6s --every 1s --recovery 3m ||
  fail "the nodes have not recovered"
{ kill -KILL "$receiver" && wait "$receiver"; } 2>/dev/null
echo "The receiver is down for 5 s."
sleep 5 && receive
wait "$sender" || fail "the sender has given up: $(tail -n 3 sender.log)"
sender=''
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
