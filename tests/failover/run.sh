#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs a program of this directory on the servers of docs/operating/pg-auto-failover.md. It gets
# private namespaces without a route to the outside, in which Debian's packages appear installed.
# Several runs can therefore share a machine, and no process outlives its run.
set -u
export LC_ALL=C
if [[ ! ${1:-} =~ ^(runbook|demo|faults)$ ]] || [ ! -d "${2:-}" ]; then
  echo "usage: run.sh runbook|demo|faults BUILD_DIRECTORY [OPTION...]; faults has --help" >&2
  exit 2
fi
here=$(cd "$(dirname "$0")" && pwd) build=$(cd "$2" && pwd)

if [ -z "${FAILOVER_IN_NAMESPACES:-}" ]; then
  isolated=(unshare --net --mount --ipc --pid --fork --kill-child --mount-proc)
  [ "$(id -u)" -eq 0 ] || isolated=(sudo "${isolated[@]}")
  if ! "${isolated[@]}" ip link add name switch type bridge; then
    echo "skipped: this needs iproute2, and the privileges to create network and mount namespaces"
    exit 77
  fi
  server=$(apt-cache depends postgresql | grep -om 1 'postgresql-[0-9]\+') ||
    { echo "apt does not know the package postgresql; run apt-get update" >&2 && exit 1; }
  packages=$(COPPICE_SERVERS_SUITE='' "$here/../../cmake/unpacked.sh" "$build/servers/failover" \
    "/usr/lib/${server/-//}/lib/pgautofailover.so" "$server-auto-failover") || exit 1
  exec "${isolated[@]}" env FAILOVER_IN_NAMESPACES=1 FAILOVER_PACKAGES="$packages" \
    POSTGRESQL_VERSION="${server#*-}" "$here/run.sh" "$@"
fi

set -e
umask 022
[ -z "$FAILOVER_PACKAGES" ] || mount -t overlay -o "lowerdir=$FAILOVER_PACKAGES/usr:/usr" none /usr
mkdir -p /run/netns
mount -t tmpfs none /run/netns
mount -t tmpfs none /dev/shm
# This shell remains process 1, which reaps the children of killed servers.
PATH=$build/runtime:$PATH "$here/../harness/run.sh" "$here/$1.py" "$build" "${@:3}"
exit
