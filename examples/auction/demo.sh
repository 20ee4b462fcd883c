#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The auction under load, failures, overload, scale-out and a rolling restart. Exits with 0 only if
# every accepted bid was counted once and mailed.
# Usage: demo.sh BUILD_DIRECTORY [--stay]    --stay leaves the cluster running
set -u
export LC_ALL=C AUCTION_BUG=1
ulimit -c 0
if [ $# -lt 1 ] || [ ! -x "$1/examples/auction/auction" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY [--stay] (with examples/auction/auction in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd)
stay=${2:-}
. "$(dirname "$0")/../tickets/hall.sh"

# The process ids of the two load generators, while they run.
bidders=''
visitors=''
end_load() {  # end_load PROCESS: `coppice load` waits for its requests in flight
  [ -n "$1" ] || return 0
  kill "$1" 2>/dev/null
  wait "$1"
}
clean_up() {
  end_load "$bidders"
  end_load "$visitors"
  close_hall
  rm -rf "$folder"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

say() { printf '\n%s\n' "$*"; }
show() { sed 's/^ */   /'; }
run() { "$@" >step.txt 2>&1 || fail "$* has failed: $(<step.txt)"; }
web() { curl -fsS -m 10 "http://127.0.0.1:$door$1" "${@:2}"; }
field() { web "$1" | grep -o "\"$2\":[0-9a-z]*" | cut -d : -f 2; }
on_three_nodes() {  # on_three_nodes PATH: prints its URL on each node
  for node in 0 1 2; do
    echo "http://127.0.0.1:$((door + node))$1"
  done
}

open_hall auction || fail "the nodes have not come up"
echo "1. Three nodes run examples/auction, each with the whole API."
# With failover, the cluster is in a private network, which no browser reaches.
[ "${COPPICE_SERVERS:-}" = failover ] ||
  echo "   Dashboard: http://127.0.0.1:${ports[8100]}/#token=$(<auction.token)"
run web /auctions -d '{"id":"vase","title":"A vase","ends":"2999-01-01T00:00:00Z"}'

# All nodes share this machine's cores, so further nodes cannot cure a lack of CPU time. A machine
# that needs N tenths of a second for 300 reads therefore gets an Nth of the requests. Each page then
# asks for N comparisons, so the appraisers have the same load on every machine.
mapfile -t urls < <(on_three_nodes /auctions/vase/statistics)
run coppice load "${urls[@]}" --rate 30000 --for 10ms --connections 12 --timeout "${limit}s"
slowdown=$(awk '/^ended after/ {n = int($3 * 10) + 1; print (n < 8 ? n : 8)}' step.txt)
bid_rate=$((100 / slowdown))
page_rate=$((320 / slowdown))
[ "$slowdown" = 1 ] || echo "   The machine or its store is slow, so the demo sends 1/$slowdown of its usual requests."

say "2. From now on, $bid_rate bids a second arrive. Bid n offers n cents, and is retried after a failure."
mapfile -t urls < <(on_three_nodes /auctions/vase/bids)
coppice load "${urls[@]}" --post '{"bidder":"b{n}","cents":{n}}' --header 'Idempotency-Key: {n}' \
  --rate "$bid_rate" --for 1h --retry --timeout 5m --accepted accepted.txt >bids.txt 2>&1 &
bidders=$!
until_so grep -q '^2s' bids.txt || fail "the load has not started: $(<bids.txt)"
grep '^2s' bids.txt | show

say "3. An actor crashes, and its supervisor restarts it."
run coppice kill node-1:/auction/api
restarted() { coppice tree node-1:/auction/api >step.txt && grep -q 'running .*restarts 1' step.txt; }
until_so restarted || fail "the actor was not restarted"
head -n 1 step.txt | tr -s ' ' | show

say "4. A node is killed, and another hangs. The others take over their auctions and queues meanwhile."
run coppice chaos --seed 1 --for 1s --faults kill --node node-2 --recovery "${limit}s" --gap "${limit}s" \
  --probe "curl -fsS -m 5 http://127.0.0.1:$door/auctions/vase"
head -n 1 step.txt | sed 's/^ *[0-9.]* s//' | show
for owner in 0 1 2; do
  ! coppice tree "node-$owner:/auction/auctions" | grep -q vase || break
done
run coppice chaos --seed 1 --for 1s --faults pause --node "node-$owner" --recovery "${limit}s" --gap "${limit}s" \
  --probe "curl -fsS -m 5 http://127.0.0.1:$((door + (owner + 1) % 3))/auctions/vase"
head -n 1 step.txt | sed 's/^ *[0-9.]* s//' | show
if [ "${COPPICE_SERVERS:-}" = replicated ]; then
  leader=$(coppice status | sed -n 's/^store member \(.\) .*: leader.*/\1/p')
  say "   The store's leader loses its data directory, and a new member takes its place."
  rm -rf "auction.store/member-${leader:=1}"
  is_replaced() { sed -n "/member $leader has lost/,\$p" up.log | grep "member $leader serves" && well; }
  until_so is_replaced || fail "the member was not replaced"
  grep '^store member' status.txt | show
elif [ "${COPPICE_SERVERS:-}" = failover ]; then
  say "   The PostgreSQL primary is killed. Bids wait until a standby has taken its place."
  run sh -c "$FAILOVER_KILL_PRIMARY"
  show <step.txt
  until_so well || fail "the nodes have not found the new primary"
fi

say "5. A poison bid makes its handler abort the process. Its repeats are refused, and other bids go on."
is_refused() {
  curl -s -m 10 "http://127.0.0.1:$door/auctions/vase/bids" -d '{"request":"","bidder":"poison","cents":1}' |
    grep quarantined >step.txt
}
until_so is_refused || fail "the poison bid is not refused"
show <step.txt
is_reported() { coppice crashes >step.txt && grep -q 'auction::on' step.txt && well; }
until_so is_reported || fail "there is no crash report with a stack trace: $(<step.txt)"
grep -m 2 -e '^crash report' -e 'auction::on' step.txt | show

say "6. Visitors ask for $page_rate pages a second. Each has an estimate, but three nodes can make only $((240 / slowdown))."
mapfile -t urls < <(on_three_nodes "/auctions/vase?comparisons=$slowdown")
coppice load "${urls[@]}" --rate "$page_rate" --for 1h --retry --timeout 60s >pages.txt 2>&1 &
visitors=$!
is_basic() { test "$(coppice mode basic | awk '$2 == "basic" && $3 == "on"' | wc -l)" "$@"; }
pool_sizes() { coppice groups | awk '$1 == "/auction/appraisers" {printf " %s", $3}'; }
until_so is_basic -gt 0 || fail "the degraded mode has not turned on"
echo "The pools have grown from 1 replica to$(pool_sizes), and the degraded mode is on." | show
echo "Pages are still served, without their estimates:" | show
tail -n 1 pages.txt | sed 's/^[0-9]*s//' | show

say "7. Three more nodes join, without a restart of the others."
run coppice scale node 6
show <step.txt
has_estimates() { is_basic -eq 0 && [ "$(field /auctions/vase estimate)" -gt 0 ]; }
until_so has_estimates || fail "the degraded mode has not turned off"
echo "The degraded mode is off, and pages have their estimates again." | show
end_load "$visitors"
visitors=''

say "8. A rolling restart replaces every process, and the cluster shrinks to three nodes."
run coppice restart --watch 0  # on a slow machine, the overload would fail the watch
grep 'is back' step.txt | show
run coppice scale node 3
tail -n 1 step.txt | show

say "9. The bidders' list of accepted bids is compared with the mails and the service's counts."
end_load "$bidders"
bidders=''
outcome() { awk -v name="$1" '$1 == name {count = $2} END {print count + 0}' bids.txt; }
accepted=$(outcome 201)
low=$(outcome 409)
sent=$(($(outcome all) - $(outcome cancelled)))
unanswered=$((sent - accepted - low))
echo "$sent bids: $accepted accepted, $low outbid meanwhile, $unanswered failed; $(grep ^retries bids.txt)" | show
mailed() { cut -d ' ' -f 2 mail.txt | sort -u; }
missing() { sort accepted.txt | comm -3 - <(mailed) | wc -l; }
settled() { [ "$(missing)" = 0 ] && [ "$(field /auctions/vase/statistics total)" = "$accepted" ]; }
# One auction's messages are counted one at a time, so a slow store leaves a backlog.
counted=-1
until until_so settled >/dev/null || [ "$(field /auctions/vase/statistics total)" = "$counted" ]; do
  counted=$(field /auctions/vase/statistics total)
done
stored=$(field /auctions/vase bids)
counted=$(field /auctions/vase/statistics total)
echo "$stored stored, $counted counted, $(mailed | wc -l) mailed; $(missing) ids differ" | show
[ "$accepted" -gt 100 ] && [ "$unanswered" = 0 ] || fail "bids have failed: $(tail bids.txt)"
[ "$stored" = "$accepted" ] && settled || fail "bids were lost or repeated"

if [ "$stay" = --stay ]; then
  trap - EXIT
  say "The cluster is still running. To use it, and to stop it:"
  printf 'cd %q; export PATH=%q:$PATH COPPICE_RUNTIME_DIR=%q\n' "$folder" "$build/runtime" \
    "$COPPICE_RUNTIME_DIR" | show
  echo "coppice status; curl http://127.0.0.1:$door/auctions/vase" | show
  echo "kill $up" | show
else
  close_hall || fail "the nodes have not stopped cleanly"
fi
say "DEMO PASSED: no bid has failed, and none was lost or counted twice."
