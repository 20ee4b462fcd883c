#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# ports_test.sh FREE_PORT: two users share the leases of ports, whatever their umask is, and although
# /run is read-only. FREE_PORT is the program from free_port.cpp.
# shellcheck disable=SC2016 # what the inner shell expands
set -euo pipefail
if [ "${2:-}" != inside ]; then
  if ! unshare --mount setpriv --reuid=1001 true 2>/dev/null; then
    echo "skipped: acting as two users in a mount namespace needs root"
    exit 77
  fi
  exec unshare --mount "$0" "$1" inside
fi

here=$(dirname "$0")
exec 3<"$here/../../examples/tickets/ports.sh" 4<"$here/../harness/ports.py" 5<"$1"
mount -t tmpfs -o mode=1777 none /tmp  # may hide the checkout
mount -t tmpfs -o ro none /run
cd /tmp
cat <&3 >ports.sh && cat <&4 >ports.py && cat <&5 >free_port
chmod 755 ports.sh ports.py free_port
umask 077

fail() { echo "FAILED: $language: $1" && exit 1; }

# block_of USER: prints the first port of the block that the user leases.
block_of() {
  local as_user=(setpriv --reuid="$1" --regid="$1" --clear-groups) port
  case $language in
    bash) port=$("${as_user[@]}" bash -c '. ./ports.sh && free_port && echo $port') ;;
    python) port=$("${as_user[@]}" /usr/bin/python3 -Bc 'import ports; print(*ports.free_ports(1))') ;;
    c++) port=$("${as_user[@]}" ./free_port) ;;
  esac && echo $((port / 100 * 100))
}

for language in bash python c++; do
  rm -rf /tmp/coppice-ports-*
  first=$(block_of 1001) || fail "the first user gets no lease"
  mkdir -p /tmp/coppice-ports-{200..319}00  # unreadable, which leaves one block
  [ "$(block_of 1002)" = "$first" ] || fail "the second user cannot lease the first one's block"
  exec 6<"/tmp/coppice-ports-$first"
  flock 6
  [[ $(block_of 1002 2>&1) == *"are leased"* ]] || fail "a block is leased twice"
done
