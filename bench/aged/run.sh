#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A service on a store that has been in use for a long time; see README.md.
# Usage: run.sh BUILD_DIRECTORY [--help]; build the target bench_aged_service first.
here=$(dirname "$0")
PYTHONPATH=$here/../../tests/examples exec python3 -B -u "$here/main.py" "$@"
