#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Checks the exit codes of the commands that change or copy data.
# Usage: command_results.sh BUILD_DIRECTORY [--help]; build coppice_command and lockers first.
root=$("$(dirname "$0")/../../cmake/unpacked.sh" "$(realpath "$1")/servers" /usr/bin/etcd etcd-server) || exit
PATH=$root/usr/bin:$PATH \
  exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/command_results.py" "$@"
