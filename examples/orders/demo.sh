#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Orders arrive at three nodes, which are killed, paused and cut off. Exits with 0 only if every order
# has ended once, shelves and accounts have what they should, and no reservation is left.
# Usage: demo.sh BUILD_DIRECTORY [ORDERS]    ORDERS is rounded up to a multiple of 15
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/orders/orders" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [ORDERS] (with examples/orders/orders in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd)
. "$(dirname "$0")/../tickets/hall.sh"
sender=''
trap '[ -z "$sender" ] || kill -KILL "$sender"; close_hall; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM
# web METHOD PATH: at one node after another, until one answers.
web() {
  local until=$((SECONDS + limit))
  while [ $SECONDS -lt $until ]; do
    turn=$((turn + 1))
    curl -fsS -m 15 -X "$1" "http://${doors[turn % 3]}$2" 2>/dev/null && return
    sleep 0.05
  done
  return 1
}
has_ended() { said=$(web GET "/order?id=$1") && [[ $said == shipped* || $said == refused* ]]; }
has_no_reservations() { said=$(coppice state get stock "$1") && [[ $said == *'"orders":{}'* ]]; }

echo "Three nodes sell nails and hammers, examples/orders/cluster.toml."
open_hall orders || fail "the nodes have not come up"
mapfile -t doors < <(sed -n 's/.*"--listen", "\(.*\)".*/\1/p' cluster.toml)
rate=$(((${2:-240} + 14) / 15))
turn=0 orders=$((15 * rate)) said='' urls=()
articles=(nails hammers) customers=(ann bo cy)
quantities=(3 5 7 2 12 5000)  # the last one is more than there is
for address in "${doors[@]}"; do
  for kind in 0 1 2 3 4 5; do
    query="customer=${customers[kind % 3]}&article=${articles[kind % 2]}&quantity=${quantities[kind]}"
    urls+=("http://$address/order?id={n}&$query")
  done
done
coppice load "${urls[@]}" --post '' --rate $rate --for 15s --retry --timeout "${limit}s" \
  --accepted accepted.txt >sender.log 2>&1 &
sender=$!
# This seed has a pause and a cut that outlast the nodes' sessions.
coppice chaos --seed 29 --faults kill,pause,cut --for 15s --every 2500ms --recovery "${limit}s" ||
  fail "the nodes have not recovered"
wait "$sender"
sender=''
[ "$(wc -l <accepted.txt)" = $orders ] || fail "not every order was taken: $(tail sender.log)"
shipped=0 refused=0
declare -A sold=([nails]=0 [hammers]=0) spent=([ann]=0 [bo]=0 [cy]=0)
for ((i = 0; i < orders; i++)); do
  until_so has_ended $((i + 1)) || fail "order $((i + 1)) has no end: $said"
  read -r state cents _ <<<"$said"
  if [ "$state" = refused ]; then refused=$((refused + 1)) && continue; fi
  shipped=$((shipped + 1))
  sold[${articles[i % 2]}]=$((sold[${articles[i % 2]}] + quantities[i % 6]))
  spent[${customers[i % 3]}]=$((spent[${customers[i % 3]}] + cents))
done
for article in "${articles[@]}"; do
  until_so has_no_reservations "$article" || fail "reservations of $article are left: $said"
  left=$(web GET "/stock?article=$article")
  [ "$left" -eq $((1000 - sold[$article])) ] || fail "$left $article are left, and ${sold[$article]} were sold"
done
for customer in "${customers[@]}"; do
  has=$(web GET "/account?customer=$customer")
  [ "$has" -eq $((30000 - spent[$customer])) ] || fail "$customer has $has, and has paid ${spent[$customer]}"
done
[ $shipped -gt 0 ] && [ $refused -gt 0 ] || fail "$shipped shipped, $refused refused"
close_hall || fail "the nodes have not stopped in order"
echo "DEMO PASSED: $orders orders over 6 faults: $shipped shipped, $refused refused, nothing missing or reserved."
