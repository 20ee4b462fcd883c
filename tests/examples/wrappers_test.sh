#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Nodes behind wrapper scripts. Usage: wrappers_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/wrappers.py" "$@"
