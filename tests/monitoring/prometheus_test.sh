#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A real Prometheus, configured as in docs/operating/alerts.md, scrapes a cluster with a token and
# with TLS. It must have every metric that the rules name, and fire the node-down alert after a kill.
# Usage: prometheus_test.sh BUILD_DIRECTORY
set -u
build=$(cd "${1:?usage: prometheus_test.sh BUILD_DIRECTORY}" && pwd) || exit 2
. "$(dirname "$0")/cluster.sh"
prometheus=''
trap '[ -z "$prometheus" ] || { kill "$prometheus" && wait "$prometheus"; }; close_hall; rm -rf "$folder"' EXIT
rules=$source_dir/cmake/monitoring/alerts.yml
root=$(server_root /usr/bin/prometheus prometheus) || fail "Prometheus cannot be unpacked"

# hooks has a queue, a store and a broker; catalog has a mode and sheds requests.
token='http_token = "file:token.txt"'
free_port && hooks_door=127.0.0.1:$port && free_port && catalog_door=127.0.0.1:$port
begin_cluster
add_node front hooks 'roles = ["door", "admin"]' "arguments = [\"--listen\", \"$hooks_door\"]" "$token"
add_node alpha hooks 'roles = ["courier"]' 'http_tls = true'
add_node catalog catalog 'roles = ["door", "data"]' "arguments = [\"--listen\", \"$catalog_door\"]" "$token"
add_node spare hooks 'count = { min = 0, max = 1 }'  # absent, which raises no alert
KAFKA_BOOTSTRAP='' start_kafka hooks >/dev/null || fail "the mock of Kafka did not start"
echo "$served" >>cluster.toml
start_cluster
until_so coppice status || fail "the cluster did not start"

sed -E 's/^( +for:) .*/\1 1s/' "$rules" >alerts.yml
{
  echo 'global: {scrape_interval: 500ms, evaluation_interval: 500ms}'
  awk '/^```/ { inside = $0 == "```yaml"; next } inside' "$source_dir/docs/operating/alerts.md" |
    sed "s|/usr/share/coppice/monitoring/||; s/10.0.0.1:8101/${http[alpha]}/
         s/10.0.0.2:8101/${http[front]}/; s/10.0.0.3:8101/${http[catalog]}/"
  echo "  - {job_name: spare, static_configs: [{targets: ['${http[spare]}'], labels: {job: shop, node: spare}}]}"
} >prometheus.yml
! grep -q '10\.0\.0\.' prometheus.yml || fail "the page has a target that this test does not replace"
free_port && api=127.0.0.1:$port
LD_LIBRARY_PATH=$root/libraries "$root/usr/bin/prometheus" --config.file=prometheus.yml \
  --storage.tsdb.path=tsdb --web.listen-address="$api" >prometheus.log 2>&1 </dev/null &
prometheus=$!

finds() { curl -sf "http://$api/api/v1/query" --data-urlencode "query=$1" | grep -q '"value"'; }
await() { until_so finds "$1" || fail "Prometheus has no result for: $1"; }
overload() {
  coppice load "http://$catalog_door/product-{n}" --rate 500 --for 2s
  curl -sf -H "Authorization: Bearer $(<token.txt)" "http://${http[catalog]}/metrics" |
    grep -q ^coppice_shed_total
}
until_so overload || fail "the catalog sheds no requests"
await 'count(up{job="shop"} == 1) == 3'
await 'up{job="shop", node="spare"} == 0'

# This store has no shards. tests/examples/shard_outages.py checks their metrics.
# The services have no activities. tests/outbox/activity_test.cpp checks their metric.
names=$(grep -v '^ *#' "$rules" | grep -oE '\b(coppice|process)_[a-z_]+' |
  grep -vE '_shard_|_activities_' | sort -u)
[ -n "$names" ] || fail "the rules name no metric"
for name in $names; do await "$name"; done
echo "Prometheus has all $(wc -w <<<"$names") metrics"

stop_servers
await 'ALERTS{alertname="CoppiceBrokerUnavailable", alertstate="firing", queue="hooks"}'
await 'absent(ALERTS{alertname=~"CoppiceNodeDown|CoppicePeerUnreachable"})'

# `coppice up` would restart the node at once, so it is suspended meanwhile.
kill -STOP "$up"
kill -KILL "$(awk '$1 == "alpha" { print $2 }' coppice/*.pids)"
until_so finds "ALERTS{alertname=\"CoppiceNodeDown\", alertstate=\"firing\", job=\"shop\", instance=\"${http[alpha]}\"}" &&
  until_so finds 'ALERTS{alertname="CoppicePeerUnreachable", alertstate="firing", member="alpha"}'
fired=$?
kill -CONT "$up"
[ $fired = 0 ] || fail "the alerts for the killed node did not fire"
await 'absent(ALERTS{alertname=~"CoppiceNodeDown|CoppicePeerUnreachable"})'
echo "the node-down alert fired, and ended after the restart"

curl -sf "http://$api/api/v1/rules" >rules.json || fail "Prometheus does not list its rules"
[ "$(grep -o '"health":"ok"' rules.json | wc -l)" = "$(grep -c -- '- alert:' "$rules")" ] ||
  fail "a rule cannot be evaluated: $(grep -o '"lastError":"[^"]*"' rules.json)"
