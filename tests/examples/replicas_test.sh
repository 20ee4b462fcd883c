#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A store with `replicas` on real etcd members. Usage: replicas_test.sh BUILD_DIRECTORY [--help]
root=$("$(dirname "$0")/../../cmake/unpacked.sh" "$(realpath "$1")/servers" /usr/bin/etcd etcd-server) || exit
PATH=$root/usr/bin:$PATH \
  exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/replicas.py" "$@"
