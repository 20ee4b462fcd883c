#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Three nodes count the same page's visits while each of them, and the process that has their store,
# is killed. Exits with 0 only if no number came twice, and none is missing but what a killed node's
# visitor had asked for. Usage: demo.sh BUILD_DIRECTORY
set -u
if [ $# -lt 1 ] || [ ! -x "$1/examples/hits/hits" ]; then
  echo "usage: demo.sh BUILD_DIRECTORY (with examples/hits/hits in it)" >&2
  exit 2
fi
build=$(cd "$1" && pwd)
. "$(dirname "$0")/../tickets/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM
numbers() { sed -n 's/.*| \/home: \([0-9]*\) visits$/\1/p' up.log; }
counted() { [ "$(numbers | wc -l)" -ge "$1" ]; }

echo "Three nodes count visits together, examples/hits/cluster.toml."
open_hall hits || fail "the nodes have not come up"
until_so counted 3 || fail "no visit is counted"
faults=kill,store kills=6
if [[ " ${COPPICE_SERVERS:-} " == *' etcd '* ]]; then
  faults='kill'
  kill_server etcd || fail "etcd could not be killed"
fi
coppice chaos --seed 1 --faults $faults --for ${kills}s --every 1s --recovery "${limit}s" ||
  fail "the nodes have not recovered"
until_so counted $(($(numbers | wc -l) + 3)) || fail "no visit is counted any more"
close_hall || fail "the nodes have not stopped in order"
grep -q '/home: .*[a-z]:' up.log && fail "an ask has failed"
last=$(numbers | sort -n | tail -n 1) told=$(numbers | wc -l)
[ -z "$(numbers | sort | uniq -d)" ] || fail "a number came twice: $(numbers | sort | uniq -d | head -n 1)"
[ $((last - told)) -le $kills ] || fail "$told numbers were told, up to $last"
echo "DEMO PASSED: $told visits were counted once each, up to number $last, over $kills kills."
