#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# examples/booking under `coppice chaos`, with its faulty provider. Usage: booking_test.sh BUILD_DIRECTORY [--help]
exec python3 -B -u "$(dirname "$0")/booking.py" "$@"
