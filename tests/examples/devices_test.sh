#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# An operator's commands on owned children. Usage: devices_test.sh BUILD_DIRECTORY
exec python3 -B -u "$(dirname "$0")/devices.py" "$@"
