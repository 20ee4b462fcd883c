#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs servers in the current directory for ../transfers.py, and prints their URL. For each line of
# input it kills and restarts one of them, and prints a line. It stops them at the end of the input.
# Usage: servers.sh BUILD_DIRECTORY etcd|postgresql|rabbitmq
set -u
# shellcheck disable=SC2034 # read by the sourced files
build=$1 COPPICE_SERVERS=$2 folder=$PWD limit=180
. "$(dirname "$0")/../../../examples/tickets/hall.sh"
trap stop_servers EXIT
trap 'exit 130' INT TERM
start_servers unused >&2 || exit 1
sed -n 's/^url = "\(.*\)"$/\1/p' <<<"$served"
while read -r _; do
  # shellcheck disable=SC2034 # PostgreSQL has only server 0
  [ "$2" != postgresql ] || killed=0
  kill_server "$2" >&2 || exit 1
  echo restarted
done
