#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The story of `./dev demo`, and the size of its service. Usage: auction_test.sh BUILD_DIRECTORY
example=$(dirname "$0")/../../examples/auction
lines=$(cat "$example/auction.hpp" "$example/main.cpp" | grep -cvE '^ *(//|$)')
[ "$lines" -le 200 ] || { echo "the auction has $lines lines of code; the limit is 200"; exit 1; }
limit=120 exec "$example/demo.sh" "${1:?usage: auction_test.sh BUILD_DIRECTORY}"
