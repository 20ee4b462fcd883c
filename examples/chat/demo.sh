#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Two users chat on different nodes, and the node with one of them and the bot is killed. Exits with
# 0 only if the other user's list is corrected, and the bot answers again.
# Usage: demo.sh BUILD_DIRECTORY
set -u
export LC_ALL=C
if [ $# -ne 1 ] || [ ! -x "$1/examples/chat/chat" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY (with examples/chat/chat in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd)
. "$(dirname "$0")/../tickets/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM

# A minimal WebSocket client. USER.frames gets what the node sends, until the node closes the socket.
declare -A sockets=()
enter() {  # enter USER NODE_NUMBER
  local socket status
  exec {socket}<>"/dev/tcp/127.0.0.1/$((door + $2))" || fail "node-$2 refuses the connection"
  sockets[$1]=$socket
  printf '%s\r\n' "GET /socket?room=lobby&user=$1 HTTP/1.1" 'Host: 127.0.0.1' 'Connection: Upgrade' \
    'Upgrade: websocket' 'Sec-WebSocket-Version: 13' 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==' '' >&"$socket"
  read -r -t "$limit" status <&"$socket" && [[ $status == *101* ]] || fail "node-$2 refuses the socket"
  cat <&"$socket" >"$1.frames" 2>/dev/null &
}
send_frame() {  # send_frame USER FIRST_BYTE TEXT: up to 125 bytes, with a mask of zeros
  local length
  printf -v length '\\x%x' $((128 + ${#3}))
  (printf "%b%b\0\0\0\0%s" "$2" "$length" "$3" >&"${sockets[$1]}") 2>/dev/null
}
say() { send_frame "$1" '\x81' "{\"text\":\"$2\"}"; }
has_received() {  # has_received USER PATTERN
  local user
  for user in "${!sockets[@]}"; do send_frame "$user" '\x8a' ''; done  # a pong keeps a socket open
  grep -aqE "$2" "$1.frames"
}
await() { until_so has_received "$1" "$2" || fail "$1 has not received $2"; }
await_entry() {  # await_entry USER added|removed NAME NODE
  await "$1" "\"$2\":\[[^]]*\"node\":\"$4\"[^}]*\"user\":\"$3\""
  echo "   $1's list: $2 $3, on $4"
}
await_message() {  # await_message USER SENDER PATTERN
  await "$1" "\"user\":\"$2\",\"text\":\"$3\""
  echo "   $1 reads: <$2> $(grep -aoE "\"text\":\"$3\"" "$1.frames" | tail -n 1 | cut -d '"' -f 4)"
}
bot_nodes() {  # prints the node of each instance of the bot that bob has seen
  grep -aoE '"added":\[[^]]*' bob.frames | grep -oE 'node-[0-9][^}]*"is_bot":true' | cut -c 1-6
}
has_seen_bots() { has_received bob . && [ "$(bot_nodes | wc -l)" -ge "$1" ]; }

echo "1. Three nodes run examples/chat. The bot is a tree on one of them."
open_hall chat || fail "the nodes have not come up"
find_bot() {
  for first in 0 1 2; do
    ! { coppice tree "node-$first:/chat/bot" >tree.txt && grep -q responder tree.txt; } || return 0
  done
  return 1
}
until_so find_bot || fail "the bot has not started"
sed 's/^/   /' tree.txt
second=$(((first + 1) % 3)) third=$(((first + 2) % 3))

echo "2. ada enters a room on the bot's node, and bob on another."
enter ada "$first"
enter bob "$second"
await_entry ada added bob "node-$second"
await_entry bob added ada "node-$first"
await_entry bob added bot "node-$first"
say ada hello
await_message bob ada hello

echo "3. node-$first is killed. ada connects to another node, as the page does."
coppice kill "node-$first" >/dev/null || fail "node-$first could not be killed"
await_entry bob removed ada "node-$first"
await_entry bob removed bot "node-$first"
enter ada "$third"
await_entry bob added ada "node-$third"

echo "4. The bot's tree starts again when its lease has expired."
until_so has_seen_bots 2 || fail "the bot has not returned"
await_entry ada added bot "$(bot_nodes | tail -n 1)"
say bob /where
await_message ada bot 'I run on node-[0-9]\.'

close_hall || fail "the nodes have not stopped cleanly"
echo "DEMO PASSED: the list was corrected, and the bot has returned."
