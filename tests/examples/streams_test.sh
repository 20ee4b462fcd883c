#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Server-sent events over real sockets. Usage: streams_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/streams.py" "$@"
