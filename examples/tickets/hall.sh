# SPDX-License-Identifier: BSD-3-Clause
# The cluster of cluster.toml in a folder of its own, on free ports: sourced by demo.sh and by tests.
#
# Before: build=BUILD_DIRECTORY. `open_hall` leaves $folder, with cluster.toml and up.log in it, and
# the commands `coppice` and `tickets` in PATH; `close_hall` stops all. `open_hall hits` opens another
# example's cluster.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/ports.sh"
# shellcheck source=examples/tickets/servers.sh # or it would take another script of that name
. "$here/servers.sh"
limit=${limit:-60}  # seconds that anything waited for may take
up=

# until_so COMMAND...: waits until it succeeds. 1: not within the limit.
until_so() {
  local begin=$SECONDS
  until "$@" >/dev/null 2>&1; do
    [ $((SECONDS - begin)) -lt "$limit" ] || { echo "not within $limit s: $*"; return 1; }
    # A check that starts processes would keep a core busy during a long wait.
    if [ $((SECONDS - begin)) -lt 2 ]; then sleep 0.05; else sleep 0.25; fi
  done
}

open_hall() {
  local example=${1:-tickets}
  folder=$(mktemp -d /tmp/tickets-XXXXXX) && cd "$folder" || return 1
  export COPPICE_RUNTIME_DIR=$folder/coppice PATH=$build/examples/$example:$build/runtime:$PATH
  local shown text
  declare -gA ports=()  # by those of the example
  text=$(<"$here/../$example/cluster.toml")
  for shown in 7101 7102 7103 7104 8101 8102 8103 8104 8081 8082; do
    free_port
    ports[$shown]=$port
    text=${text//:$shown\"/:$port\"}
  done
  free_port && door=$port  # of those that have one
  ports[8080]=$door
  text=${text//:8080\"/:$door\"}
  for shown in 7100 8100 8080; do  # the first ports of ranges
    [[ $text == *"{$shown+n}"* ]] || continue
    free_ports 8
    ports[$shown]=$port
    text=${text//"{$shown+n}"/"{$port+n}"}
    door=${ports[8080]}
  done
  start_servers "$example" || { echo "the servers have not started"; return 1; }
  printf '%s\n' "$text" "$served" >cluster.toml
  if grep -q '^ca = "certificates/' cluster.toml; then
    coppice cert init certificates --cluster "$example" >/dev/null &&
      coppice cert issue certificates alpha beta gamma >/dev/null || return 1
  fi
  coppice up cluster.toml >up.log 2>&1 &
  up=$!
  until_so well || { cat up.log; return 1; }
}

fail() {
  echo "DEMO FAILED: $1"
  tail -n 30 up.log | cut -c 1-200
  exit 1
}

# Every node is ready, and up in the opinion of all others.
well() {
  coppice status >status.txt &&
    ! grep -qE 'suspect|unreachable|unknown|left' <(grep -v '^failure: ' status.txt)
}

close_hall() {
  [ -n "$up" ] || return 0
  kill "$up" 2>/dev/null && wait "$up"
  local code=$?
  up=
  stop_servers
  return $code
}
