#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# examples/gateway on three nodes. Usage: gateway_test.sh BUILD_DIRECTORY [SCENARIO]
PYTHONPATH=$(dirname "$0")/../../examples/gateway \
  exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/gateway.py" "$1" "${2:-short_chaos}"
