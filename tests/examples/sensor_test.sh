#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Two nodes with roles, permissions and TLS. The sensor's ref outlives the recorder's node.
# Usage: sensor_test.sh BUILD_DIRECTORY
set -u
build=$(cd "${1:?usage: sensor_test.sh BUILD_DIRECTORY}" && pwd) || exit 2
. "$(dirname "$0")/../../examples/tickets/hall.sh"
trap 'close_hall; rm -rf "$folder"' EXIT
has_readings() { [ "$(wc -l <readings.txt)" -ge "$1" ]; }

open_hall sensor && until_so has_readings 2 || fail "nothing is recorded"
coppice chaos --faults kill --node beta --for 1s --recovery "${limit}s" || fail "beta is not back"
until_so has_readings $(($(wc -l <readings.txt) + 2)) || fail "nothing is recorded any more"
close_hall || fail "the nodes have not stopped cleanly"
