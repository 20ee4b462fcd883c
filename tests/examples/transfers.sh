#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Transfers money on three nodes through kills, pauses, cuts and rolling restarts.
# Usage: transfers.sh BUILD_DIRECTORY [--help]; build the target transfers_service first.
exec python3 -B -u "$(dirname "$0")/transfers.py" "$@"
