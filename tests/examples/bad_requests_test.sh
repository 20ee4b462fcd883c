#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# No request ends a node of an example. Usage: bad_requests_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/bad_requests.py" "$@"
