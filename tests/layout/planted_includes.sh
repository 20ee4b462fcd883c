#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Shows that includes.sh lets a clean tree pass and refuses each kind of wrong include.
set -u
check=$(dirname "$(realpath "$0")")/includes.sh
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root"/actors/{caf,detail} "$root"/supervision/guard "$root"/{docs,tests} \
  "$root"/runtime/{node,durable,http,unlisted,queue/{broker,outbox,topic},command/{load,chaos}}
cp "$(dirname "$check")/../../docs/architecture.md" "$root/docs"
failed=0

plant() {  # plant FILE LINE: into a tree that is clean otherwise
  echo '#include <caf/actor.hpp>' >"$root/actors/caf/cell.cpp"
  echo '#include <coppice/actors/ref.hpp>' >"$root/supervision/children.hpp"
  [ $# -eq 0 ] || echo "$2" >"$root/$1"
  output=$("$check" "$root")
  local refused=$?
  [ $# -eq 0 ] || rm "${root:?}/$1"
  return $refused
}

refused() {
  if plant "$1" "$2" || [[ $output != *"$1"* ]]; then
    echo "not refused in $1: $2"
    failed=1
  fi
}

plant || { echo "a clean tree is refused: $output"; failed=1; }
refused actors/ref.hpp '#include <coppice/actors/../supervision/children.hpp>'
refused tests/a.cpp '#include "../actors/ref.hpp"'
refused actors/ref.cpp '#include "ref.hpp"'
refused actors/ref.hpp '#include <caf/actor.hpp>'
refused runtime/node/node.cpp '  #  include "caf/all.hpp"'
refused actors/caf/cell.hpp '#include <caf/io/middleman.hpp>'
refused tests/a.cpp '#include <caf/openssl/all.hpp>'
refused actors/detail/lane.hpp '#include <coppice/actors/detail/word_private.hpp>'
refused actors/ref.hpp '#include <coppice/actors/caf/interop.hpp>'
refused actors/caf/interop.hpp '#include <coppice/actors/caf/cell.hpp>'
refused runtime/durable/a.cpp '#include <coppice/runtime/queue/queue.hpp>'
refused runtime/node/a.cpp '#include <coppice/runtime/engines/etcd/engine.hpp>'
refused runtime/http/a.cpp '#include <coppice/runtime/wire/session.hpp>'
refused runtime/unlisted/a.cpp '// any source'
refused supervision/plan.cpp '#include <coppice/supervision/groups/detail/keyed.hpp>'
refused supervision/guard/a.cpp '#include <coppice/supervision/children.hpp>'
refused runtime/queue/a.cpp '#include <coppice/runtime/queue/outbox/inbox_message_private.hpp>'
refused runtime/queue/broker/a.cpp '#include <coppice/runtime/queue/outbox/relay_private.hpp>'
refused runtime/queue/outbox/a.cpp '#include <coppice/runtime/queue/topic/subscription_private.hpp>'
refused runtime/queue/topic/a.cpp '#include <coppice/runtime/queue/broker/stream_owner_private.hpp>'
refused runtime/node/a.cpp '#include <coppice/runtime/queue/broker/stream_owner_private.hpp>'
refused runtime/command/a.cpp '#include <coppice/runtime/command/load/load_client.hpp>'
refused runtime/command/load/a.cpp '#include <coppice/runtime/command/chaos/chaos_plan.hpp>'
refused runtime/command/chaos/a.cpp '#include <coppice/runtime/command/load/load.hpp>'
plant runtime/queue/outbox/a.cpp '#include <coppice/runtime/queue/detail/partition.hpp>' ||
  { echo "a listed parent folder is refused: $output"; failed=1; }
plant runtime/durable/a.cpp '#include <coppice/runtime/store/detail/store.hpp>' ||
  { echo "a listed dependency is refused: $output"; failed=1; }
exit $failed
