#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The health port, the memory limit and unreachable peers on real nodes. Usage: pods_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/pods.py" "$@"
