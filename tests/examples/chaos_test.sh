#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# `coppice chaos` against real nodes. Usage: chaos_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/chaos.py" "$@"
