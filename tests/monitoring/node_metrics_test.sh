#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Readiness, certificate expiry and the latency of the store process, as real nodes export them.
# Usage: node_metrics_test.sh BUILD_DIRECTORY
set -u
build=$(cd "${1:?usage: node_metrics_test.sh BUILD_DIRECTORY}" && pwd) || exit 2
. "$(dirname "$0")/cluster.sh"
stopped=''
trap '[ -z "$stopped" ] || kill -CONT "$stopped" "$up"; close_hall; rm -rf "$folder"' EXIT

value() { curl -sf "http://${http[alpha]}/metrics" | awk -v name="$1" '$1 == name { print $2 }'; }
holds() {  # holds SERIES OPERATOR NUMBER
  local now
  now=$(value "$1") && [ -n "$now" ] && awk "BEGIN { exit !($now $2 $3) }"
}
expect() { holds "$@" || fail "$1 is '$(value "$1")', expected $2 $3"; }
await() { until_so holds "$@" || expect "$@"; }
expiry_of() { date -d "$(openssl x509 -in "$1" -noout -enddate | cut -d= -f2)" +%s; }
expiry=coppice_certificate_expiry_timestamp_seconds

free_port && door=127.0.0.1:$port
begin_cluster
add_node front hooks 'roles = ["door"]' "arguments = [\"--listen\", \"$door\"]"
add_node alpha hooks 'roles = ["courier"]' 'arguments = ["--inner"]'
start_cluster
until_so well || fail "the cluster did not start"

echo "coppice_ready follows /health/ready"
expect coppice_ready == 1
coppice drain alpha --yes >/dev/null && expect coppice_ready == 0 && coppice undrain alpha >/dev/null ||
  fail "drain"
expect coppice_ready == 1

echo "a commit that waits for a hung store process is recorded with its wait"
post_hook() { curl -sf "http://$door/?id=$1&url=http://$door/" -d hello; }
commits='coppice_store_seconds_count{operation="commit"}'
quick_commits='coppice_store_seconds_bucket{operation="commit",le="1"}'
slow_commits() {  # from one scrape, because the node commits between any two
  curl -sf "http://${http[alpha]}/metrics" |
    awk -v all="$commits" -v quick="$quick_commits" '{ n[$1] = $2 } END { print n[all] - n[quick] }'
}
has_further_slow_commit() { [ "$(slow_commits)" -gt "$slow_before" ]; }
coppice queue pause hooks >/dev/null && until_so post_hook 1 || fail "the first hook was refused"
expect "$commits" '>' 0
slow_before=$(slow_commits)
stopped=$(grep -lszx "$folder/shop[.]db" /proc/[0-9]*/cmdline | cut -d/ -f3)
# `up` is paused too, or it would replace the store before the node notices.
[ -n "$stopped" ] && kill -STOP "$up" "$stopped" || fail "there is no store process"
post_hook 2 &
posting=$!
await coppice_store_up == 0  # after three seconds
kill -CONT "$stopped" "$up" && stopped=''
wait $posting
until_so has_further_slow_commit || fail "no commit was recorded with a wait of over a second"
await 'coppice_store_seconds_count{operation="read"}' '>' 0

echo "the expiry is that of the certificate and of its CA"
old=$(expiry_of certs/alpha.crt) ca=$(expiry_of certs/ca.crt)
expect "$expiry{certificate=\"node\"}" == "$old"
expect "$expiry{certificate=\"ca\"}" == "$ca"

echo "a renewal counts once the node can use it"
cp -r certs renewed && coppice cert issue renewed alpha --days 300 --replace >/dev/null || fail "renewal"
cp renewed/alpha.crt certs/
expect "$expiry{certificate=\"node\"}" == "$old"
cp renewed/alpha.key certs/
expect "$expiry{certificate=\"node\"}" == "$(expiry_of renewed/alpha.crt)"

echo "another CA in the file, which expires sooner, does not count"
coppice cert init retired --cluster shop --days 2 >/dev/null || fail "second CA"
cat retired/ca.crt renewed/ca.crt >certs/ca.crt
expect "$expiry{certificate=\"ca\"}" == "$ca"
cp retired/ca.crt certs/ca.crt
expect "$expiry{certificate=\"ca\"}" == "$(expiry_of retired/ca.crt)"
cp renewed/ca.crt certs/ca.crt
close_hall

echo "the client certificates of a store and a broker are reported"
coppice cert issue certs carol --days 40 --replace >/dev/null || fail "client certificate"
begin_cluster
add_node alpha hooks 'roles = ["courier"]'
add_absent_server '[store]' etcd
add_absent_server '[[queue]]\nname = "hooks"' amqps
start_cluster
await "$expiry{certificate=\"store\"}" == "$(expiry_of certs/carol.crt)"
await "$expiry{certificate=\"broker\",queue=\"hooks\"}" == "$(expiry_of certs/carol.crt)"
expect coppice_ready == 0
