# SPDX-License-Identifier: BSD-3-Clause
# shellcheck shell=bash
# Clusters with certificates for the monitoring tests: sourced, with $build set. Leaves the shell in
# a new $folder that has `certs/` and `token.txt`. The caller runs `close_hall` and removes it.
source_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$source_dir/examples/tickets/hall.sh"
folder=$(mktemp -d /tmp/monitoring-XXXXXX) && cd "$folder" || exit 2
export LC_ALL=C COPPICE_RUNTIME_DIR=$folder/coppice
export PATH=$build/examples/hooks:$build/examples/catalog:$build/runtime:$PATH
declare -A http=()  # each node's HTTP address

fail() { echo "FAILED  $*"; tail -n 20 ./*.log; exit 1; }

coppice cert init certs --cluster shop --days 500 >/dev/null &&
  coppice cert issue certs front alpha catalog carol --days 100 >/dev/null || fail "no certificates"
(umask 077 && echo a-token-for-this-test >token.txt)

begin_cluster() {
  cat >cluster.toml <<END
[cluster]
name = "shop"
profile = "loopback"

[tls]
ca = "certs/ca.crt"
certificate = "certs/{node}.crt"
key = "certs/{node}.key"
END
}

add_node() {  # add_node NAME PROGRAM LINE...
  free_port && http[$1]=127.0.0.1:$port && free_port
  printf '\n[[node]]\nname = "%s"\nprogram = "%s"\nhttp = "%s"\naddress = "127.0.0.1:%s"\n' \
    "$1" "$2" "${http[$1]}" "$port" >>cluster.toml
  printf '%s\n' "${@:3}" >>cluster.toml
}

# add_absent_server HEADER SCHEME: a store or broker that is down, with the client certificate
# `carol`.
add_absent_server() {
  free_port
  printf '\n%b\nurl = "%s://127.0.0.1:%s"\n' "$1" "$2" "$port" >>cluster.toml
  printf '%s\n' 'ca = "certs/ca.crt"' 'certificate = "certs/carol.crt"' 'key = "certs/carol.key"' \
    >>cluster.toml
}

start_cluster() {
  coppice up cluster.toml >up.log 2>&1 </dev/null &
  up=$!
}
