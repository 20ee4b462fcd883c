#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# examples/pubsub on two nodes. Usage: pubsub_test.sh BUILD_DIRECTORY [SCENARIO]
if ! command -v redis-cli >/dev/null; then
  echo "SKIPPED: redis-cli is missing; install the package redis-tools"
  exit 77
fi
exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/pubsub.py" "$@"
