#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A listener with TLS, and clients from Debian's Python packages. Usage: https_test.sh BUILD_DIRECTORY [SCENARIO]
exec /usr/bin/python3 -B -u "$(dirname "$0")/https.py" "$@"
