#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Checks, migrations and rollbacks on real nodes. Usage: deployments_test.sh BUILD_DIRECTORY [--help]
exec /usr/bin/python3 -B -u "$(dirname "$0")/deployments.py" "$@"
