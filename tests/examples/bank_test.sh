#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Usage: bank_test.sh BUILD_DIRECTORY
exec python3 -B -u "$(dirname "$0")/bank.py" "$@"
