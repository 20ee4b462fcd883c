#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs matrix.py in private namespaces without a route to the outside. No process outlives the run.
# Usage: run.sh BUILD_DIRECTORY [SCENARIO] [OPTION...]; see --help after the directory.
set -u
export LC_ALL=C
[ -d "${1:-}" ] || { echo "usage: run.sh BUILD_DIRECTORY [SCENARIO] [OPTION...]" >&2 && exit 2; }
here=$(cd "$(dirname "$0")" && pwd)

if [ -z "${AVAILABILITY_IN_NAMESPACES:-}" ]; then
  isolated=(unshare --net --mount --ipc --pid --fork --kill-child --mount-proc)
  [ "$(id -u)" -eq 0 ] || isolated=(sudo "${isolated[@]}")
  if ! "${isolated[@]}" ip tuntap add name trial mode tun; then
    echo "skipped: this needs iproute2, /dev/net/tun, and the privileges to create namespaces"
    exit 77
  fi
  exec "${isolated[@]}" env AVAILABILITY_IN_NAMESPACES=1 "$here/run.sh" "$@"
fi

set -e
mkdir -p /run/netns
mount -t tmpfs none /run/netns
mount -t tmpfs none /dev/shm
# This shell remains process 1, which reaps the children of killed processes.
"$here/../harness/run.sh" "$here/matrix.py" "$@"
exit
