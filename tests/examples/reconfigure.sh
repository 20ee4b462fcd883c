#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Edits the cluster file of running examples and applies it with `coppice restart`, under load.
# Usage: reconfigure.sh BUILD_DIRECTORY [--rounds N] [--only SCENARIO] [--old-coppice PROGRAM]
exec python3 -B -u "$(dirname "$0")/reconfigure.py" "$@"
