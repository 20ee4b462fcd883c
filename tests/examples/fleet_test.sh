#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# examples/fleet with real clients, from Debian's Python packages. Usage: fleet_test.sh BUILD_DIRECTORY [--help]
exec /usr/bin/python3 -B -u "$(dirname "$0")/fleet.py" "$@"
