#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A node that is process 1, as in a container. Usage: first_process_test.sh BUILD_DIRECTORY
ulimit -c 0
export TSAN_OPTIONS=report_signal_unsafe=0
if ! unshare --user --map-root-user --pid --fork true; then
  echo "skipped: it needs user and PID namespaces"
  exit 77
fi
exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/first_process.py" "$@"
