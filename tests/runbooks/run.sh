#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs a runbook: a page of docs/operating. Each section that has `<!-- trouble: WHAT -->` is played on
# a cluster of its own, examples/tickets or what `<!-- cluster: EXAMPLE -->` says, which has that
# trouble first; then its `sh` blocks are run in order, line by line. A line `#> TEXT` says what the
# command before it prints, `...` standing for anything; what is pending is waited for. An address of
# the example becomes that of its cluster. `<!-- servers: KIND -->`: its store is there.
# `coppice up &` starts a stopped cluster again, and `wait` waits for its end. `<!-- check: NAME -->` runs
# the function check_NAME. Only the page's first `coppice restart` watches for the default time.
# Usage: run.sh PAGE BUILD_DIRECTORY
set -u
export LC_ALL=C
page=$(realpath "${1:?usage: run.sh PAGE BUILD_DIRECTORY}")
build=$(cd "${2:?usage: run.sh PAGE BUILD_DIRECTORY}" && pwd) || exit 2
. "$(dirname "$0")/../../examples/tickets/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
bad=0 sections=0 commands=0

trouble_none() { :; }
process_of() { sed -n "s/^$1 \([0-9]*\) .*/\1/p" coppice/*.pids; }
trouble_hangs() {
  kill -STOP "$(process_of "$1")"
  until_so sh -c "coppice status --node door | grep -q '$1 unreachable'"
}
# A hook whose receiver does not want it.
trouble_letters() {
  curl -sf "http://127.0.0.1:$door/?id=7&url=http://127.0.0.1:$door/" -d hello >/dev/null &&
    until_so sh -c 'coppice queue dead hooks | grep -q "answers 400"'
}
# A hook that waits, because its queue is paused.
trouble_waiting() {
  coppice queue pause hooks >/dev/null &&
    curl -sf "http://127.0.0.1:$door/?id=7&url=http://127.0.0.1:$door/" -d hello >/dev/null
}
trouble_gone() {
  coppice stop "$1" && until_so sh -c "coppice status --node door | grep -q '$1 left'"
}
trouble_deleted_store() {
  until_so grep -q ' 9 visits' up.log && rm hits.db hits.db-wal &&
    until_so grep -q 'hits.db was deleted' up.log
}
trouble_lost_majority() {
  until_so grep -q ' visits$' up.log && until_so coppice status --strict &&
    cut -d ' ' -f 1 -s hits.store/member-[13].lock | xargs kill -STOP && rm -r hits.store/member-[13] &&
    until_so grep -q 'member 1 has no data' up.log && until_so grep -q 'member 3 has no data' up.log
}
# A store file with durable state, two waiting messages and a dead letter; and empty servers.
trouble_migration() {
  trouble_letters && coppice queue pause hooks >/dev/null &&
    curl -sf "http://127.0.0.1:$door/?id=[8-9]&url=http://127.0.0.1:$door/" -d hello || return
  kill "$up"
  printf '[[node]]\nname = "counter"\naddress = "127.0.0.1:%s"\nhttp = "127.0.0.1:%s"\nprogram = "%s"\n' \
    "${ports[7104]}" "${ports[8104]}" "$build/examples/hits/hits" >>cluster.toml
  start_again && until_so grep -q ' visits$' up.log && start_etcd && start_postgresql || return
  ETCD=$(grep -o 'etcd://[^"]*' <<<"$served")
  export ETCD POSTGRESQL=$STORE
}
# For docs/operating/shards.md, whose two servers are two addresses of one.
trouble_shards() {
  export DB1=${STORE%/*} && export DB2=${DB1/127.0.0.1/localhost} && until_so grep -q ' visits$' up.log
}
count_exceeds() { [ "$(visits_in up.log | tail -n 1)" -gt "$1" ]; }
# The count keeps rising, and no count has occurred twice.
check_counting() {
  until_so grep -q ' visits$' up.log && until_so count_exceeds $(($(visits_in up.log | tail -n 1) + 3)) &&
    until_so coppice status --strict && [ -z "$(visits_in up.log | uniq -d)" ]
}
# Each rebalance of the mock takes nine seconds, and a restart causes several.
trouble_kafka() { patience=120 && start_kafka_mock hooks.hooks; }

# A bid has crashed two processes of examples/auction.
export AUCTION_BUG=1
ulimit -c 0
bid_is_quarantined() {
  curl -s -m 10 "http://127.0.0.1:$door/auctions/vase/bids" -d '{"request":"","bidder":"poison","cents":1}' |
    grep -q 'quarantined by'
}
trouble_poison() {
  curl -sf "http://127.0.0.1:$door/auctions" -d '{"id":"vase","title":"","ends":"2999-01-01T00:00:00Z"}' \
    >/dev/null && until_so bid_is_quarantined && until_so well
}

# For tests/command/wallets.
wallet_request() { curl -sf "http://127.0.0.1:$door/$1" >/dev/null; }
trouble_frozen_wallet() {
  wallet_request 'freeze?bob' && wallet_request 'pay?bob' &&
    until_so sh -c 'coppice queue dead wallets.inbox | grep -q frozen'
}
publishers_are_refused() { [ "$(curl -s "http://127.0.0.1:$door/publish?[1-40]" | grep -c limit)" = 40 ]; }
trouble_full_subscription() { coppice queue pause mail >/dev/null && until_so publishers_are_refused; }
trouble_retired_subscription() {
  kill "$up"
  sed -i 's/"--mail", "subscription"/"--mail", "none"/' cluster.toml
  start_again && until_so publishers_are_refused
}
trouble_lone_wallets() {
  wallet_request 'remind?bob' && kill "$up" || return
  sed -zi 's/\[\[node]]\nname = "beta"[^[]*\[[^]]*]//; s/"subscription"/"queue"/' cluster.toml
  start_again
}

# For tests/command/bookings.
book() { curl -sf "http://127.0.0.1:$door/bookings" --json "{\"customer\":\"$1\",\"id\":\"1\",\"language\":\"$2\"}"; }
trouble_stuck_booking() {
  book bob en && book ann 'fi' && until_so sh -c 'coppice state get bookings bob:1 | grep -q cancelled'
}
# The booking fails `--strict`, and no other check of the cluster.
check_only_strict_fails() {
  coppice status >/dev/null && ! coppice status --strict >/dev/null &&
    [ "$(coppice state list bookings/by-status --equal settling)" = ann:1 ] &&
    curl -s "http://127.0.0.1:"{"${ports[8101]}","${ports[8102]}"}/metrics |
    grep -qx 'coppice_problem{kind="message_failing",subject="bookings.inbox"} 1'
}
check_fix_is_built() { sed -i 's/"bookings"/"bookings_fixed"/' cluster.toml; }
check_no_problems() { until_so coppice status --strict; }

visits_in() { grep -o '[0-9]* visits$' "$1" | cut -d' ' -f1 | sort -n; }
# The count continues from where it was before the cluster was started again.
check_visits() {
  until_so grep -q ' visits$' up.log &&
    [ "$(visits_in up.log | head -n 1)" -gt "$(visits_in previous.log | tail -n 1)" ]
}
# The receiver has seen and rejected all three messages of trouble_migration.
check_delivered() { until_so sh -c 'coppice queue dead hooks | grep -c "answers 400" | grep -qx 3'; }

up_has_ended() { ! kill -0 "$up"; }
start_again() {
  until_so up_has_ended && mv up.log previous.log || return
  coppice up cluster.toml >up.log 2>&1 </dev/null &
  up=$!
  until_so well
}
failed() { echo "FAILED  $section: $1"; tail -n 20 up.log; bad=1; }

. "$(dirname "$0")/said.sh"

example=tickets section='' inside=0 command='' expected=() watch=''
run_last() {
  local shown
  for shown in "${!ports[@]}"; do command=${command//127.0.0.1:$shown/127.0.0.1:${ports[$shown]}}; done
  case ${command%%  *} in
    'coppice up &') start_again || failed "$command" ;;
    'coppice restart') try "coppice restart$watch" "${expected[@]}"; watch=' --watch 500ms' ;;
    wait) until_so up_has_ended || failed "$command" ;;
    *) [ -n "$command" ] && try "$command" "${expected[@]}" ;;
  esac
  command='' expected=()
}
while IFS= read -r line; do
  if [ $inside = 1 ]; then
    case $line in
      '```') run_last && inside=0 || inside=0 ;;
      '#> '*) expected+=("$(as_pattern "${line#'#> '}")") ;;
      *) run_last; command=${line%%#*} ;;
    esac
  elif [[ $line == '## '* ]]; then
    section=${line#'## '}
  elif [[ $line =~ ^'<!-- cluster: '(.*)' -->'$ ]]; then
    example=${BASH_REMATCH[1]}
  elif [[ $line =~ ^'<!-- servers: '(.*)' -->'$ ]]; then
    export COPPICE_SERVERS=${BASH_REMATCH[1]}
  elif [[ $line =~ ^'<!-- trouble: '(.*)' -->'$ ]]; then
    trouble=${BASH_REMATCH[1]}
    [ -n "$up" ] && { close_hall; rm -rf "$folder"; }
    sections=$((sections + 1))
    open_hall "$example" && trouble_$trouble ||
      { echo "FAILED  $section: no trouble '$trouble'"; bad=1; }
  elif [[ $line =~ ^'<!-- check: '(.*)' -->'$ ]]; then
    "check_${BASH_REMATCH[1]}" || failed "$line"
  elif [ "$line" = '```sh' ]; then
    inside=1
  fi
done <"$page"
echo "$sections sections, $commands commands"
[ $sections -gt 0 ] && [ $commands -gt 0 ] || { echo "nothing was run"; bad=1; }
exit $bad
