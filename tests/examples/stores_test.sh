#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Usage: stores_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/stores.py" "$@"
