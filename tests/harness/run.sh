#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# run.sh SCRIPT [ARGUMENT...]: runs a Python script that imports the modules of this folder. Most
# scripts take a build directory, and then the name of one scenario or --help:
#
#   tests/harness/run.sh tests/examples/stores.py build/test two_stores
[ -f "${1:-}" ] || { echo "usage: run.sh SCRIPT [ARGUMENT...]" >&2 && exit 2; }
harness=$(dirname "$(realpath "$0")")
# The python3 in PATH may be one that does not find Debian's packages, such as python3-websockets.
python=/usr/bin/python3
[ -x $python ] || python=python3
PYTHONPATH=$harness${PYTHONPATH:+:$PYTHONPATH} exec $python -B -u "$@"
