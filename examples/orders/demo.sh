#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Orders come in at three nodes while each of them is killed. Exits with 0 only if every order that was
# answered has ended once, shelves and accounts have what they should, and no reservation is left.
# Usage: demo.sh BUILD_DIRECTORY [ORDERS]
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/orders/orders" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [ORDERS] (with examples/orders/orders in it)" >&2
  exit 2
fi
[ "${2:-240}" -ge 63 ] || { echo "with fewer than 63 orders no node would be killed" >&2; exit 2; }
build=$(cd "$1" && pwd)
. "$(dirname "$0")/../tickets/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM
fail() {
  echo "DEMO FAILED: $1"
  tail -n 30 up.log | cut -c 1-200
  exit 1
}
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
mapfile -t doors < <(sed -n 's/.*"--door", "\(.*\)".*/\1/p' cluster.toml)
turn=0 orders=${2:-240} said='' victims=(alpha beta gamma)
articles=(nails hammers) customers=(ann bo cy)
for ((i = 0; i < orders; i++)); do
  quantity=$((i % 30 == 29 ? 5000 : 1 + i % 12))  # now and then more than there is
  query="id=$i&customer=${customers[i % 3]}&article=${articles[i % 2]}&quantity=$quantity"
  web POST "/order?$query" || fail "order $i was not taken"
  [ $((i % (orders / 3))) -ne 20 ] || coppice kill "${victims[i / (orders / 3)]}" || fail "a node could not be killed"
done
shipped=0 refused=0
declare -A sold=([nails]=0 [hammers]=0) spent=([ann]=0 [bo]=0 [cy]=0)
for ((i = 0; i < orders; i++)); do
  until_so has_ended $i || fail "order $i has no end: $said"
  read -r state cents _ <<<"$said"
  if [ "$state" = refused ]; then refused=$((refused + 1)) && continue; fi
  shipped=$((shipped + 1))
  sold[${articles[i % 2]}]=$((sold[${articles[i % 2]}] + 1 + i % 12))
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
echo "DEMO PASSED: $orders orders over 3 kills: $shipped shipped, $refused refused, nothing missing or reserved."
