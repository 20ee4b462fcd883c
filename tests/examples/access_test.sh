#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Credentials, audit, probes and problems on real nodes. Usage: access_test.sh BUILD_DIRECTORY [SCENARIO]
exec python3 -B -u "$(dirname "$0")/access.py" "$@"
