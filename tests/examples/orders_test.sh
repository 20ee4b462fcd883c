#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Orders at three nodes, which are killed, paused and cut off, as in the demo.
# Usage: orders_test.sh BUILD_DIRECTORY
exec "$(dirname "$0")/../../examples/orders/demo.sh" "${1:?usage: orders_test.sh BUILD_DIRECTORY}" 90
