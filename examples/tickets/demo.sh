#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Sells tickets on three nodes while each of them is killed, drained and restarted. Exits with 0 only
# if every price was told, no ticket was sold twice, and each that was bought is in the books.
# Usage: demo.sh BUILD_DIRECTORY [ROUNDS]    each node is killed once a round
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/tickets/tickets" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [ROUNDS] (with examples/tickets/tickets in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd) rounds=${2:-5}
. "$(dirname "$0")/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM

echo "64 visitors buy tickets at counters on three nodes, examples/tickets/cluster.toml."
open_hall || fail "the nodes have not come up"
coppice groups
echo
coppice chaos --seed 1 --faults kill --node alpha,beta,gamma --for $((3 * rounds))s --every 1s \
  --recovery "${limit}s" || fail "the nodes have not recovered"
for node in alpha beta gamma; do
  coppice drain $node && coppice undrain $node || fail "$node could not be drained"
done
coppice restart --watch 500ms alpha beta gamma || fail "the nodes could not be restarted"
echo
coppice groups
close_hall || fail "the nodes have not stopped in order"
echo

grep -oE '(prices|tickets): .*' up.log | tail -n 2
read -r _ asked _ answered _ < <(grep -oE 'prices: .*' up.log | tail -n 1)
read -r _ _ _ bought _ doubt _ < <(grep -oE 'tickets: .*' up.log | tail -n 1)
[ "${asked:-0}" -gt 1000 ] && [ "$asked" = "$answered" ] || fail "not every price was told"
cat alpha.txt beta.txt gamma.txt | sort >sales.txt
[ -z "$(uniq -d sales.txt)" ] || fail "tickets were sold twice: $(uniq -d sales.txt | head -n 3)"
sales=$(wc -l <sales.txt)
[ "$sales" -ge "$bought" ] && [ "$sales" -le $((bought + doubt)) ] ||
  fail "$sales sales are written down for $bought tickets and $doubt in doubt"
echo "DEMO PASSED: no price was left unanswered, and $sales tickets were sold once each."
