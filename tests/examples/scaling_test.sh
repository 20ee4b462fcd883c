#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Nodes of a range that come and go. Usage: scaling_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/scaling.py" "$@"
