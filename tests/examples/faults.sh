#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs examples/orders and examples/hooks on three nodes through pauses, kills and rolling restarts.
# Usage: faults.sh BUILD_DIRECTORY [--rounds N] [--seed N] [--only orders|hooks]
exec python3 -B -u "$(dirname "$0")/faults.py" "$@"
