#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Child processes of real nodes. Usage: processes_test.sh BUILD_DIRECTORY [SCENARIO]
ulimit -c 0
exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/processes.py" "$@"
