#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Three etcd servers, three of RabbitMQ and one of PostgreSQL on this machine, one kind after the
# other, and what goes to them beside a bare loop; then librdkafka's mock cluster.
# Usage: servers.sh BUILD_DIRECTORY [KIND [SECONDS]]
#
# With KIND that one alone, for so long: how large etcd's database has become, and how long nothing
# was answered while one RabbitMQ server after the other is killed.
set -u
build=$(cd "${1:?usage: servers.sh BUILD_DIRECTORY [KIND SECONDS]}" && pwd) || exit 2
kinds=${2:-etcd rabbitmq postgresql kafka} seconds=${3:-}
. "$(dirname "$0")/../examples/tickets/hall.sh"
folder=$(mktemp -d ./servers-XXXXXX) && folder=$(realpath "$folder") && cd "$folder" || exit 2
trap 'stop_servers; cd / && rm -rf "$folder"' EXIT
kafka_rows() {  # the mock cluster ends with its input
  local list answer code input
  coproc mock { exec "$build/tests/kafka/kafka_mock"; }
  input=${mock[1]}
  read -r list <&"${mock[0]}" || return
  for topic in 'bench.orders 6' 'bench.backlog 32'; do
    echo "topic $topic" >&"$input" && read -r answer <&"${mock[0]}" && [ "$answer" = ok ] || return
  done
  "$build/bench/bench_kafka_rows" "kafka://$list"
  code=$?
  exec {input}>&-
  return $code
}
for kind in $kinds; do
  if [ "$kind" = kafka ]; then
    kafka_rows || exit 1
    continue
  fi
  COPPICE_SERVERS=$kind start_servers orders || { tail -n 5 ./*.log; exit 1; }
  url=$(sed -n 's/^url = "\(.*\)"/\1/p' <<<"$served")
  "$build/bench/bench_server_rows" "$kind" "$url" ${seconds:+"$seconds"} &
  row=$!
  starts=3
  while [ "$kind" = rabbitmq ] && [ -n "$seconds" ] && sleep 5 && kill -0 $row 2>/dev/null; do
    kill_server rabbitmq
    # All three must run before the next kill. Under this load, a start can take over a minute.
    starts=$((starts + 1))
    limit=300 until_so sh -c "[ \$(cat r?-log/* | grep -c 'Server startup complete') -ge $starts ]" ||
      { kill $row; exit 1; }
  done
  wait $row || exit 1
  # Such a file never becomes smaller by itself.
  [ "$kind" != etcd ] || [ -z "$seconds" ] || stat -c %s n?/member/snap/db | sort -n |
    awk 'END { print "largest database", int($1 / 2 ^ 20), "MiB; its quota is 2048" }'
  stop_servers
done
