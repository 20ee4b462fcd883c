#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The story of `./dev demo`. Usage: auction_test.sh BUILD_DIRECTORY
example=$(dirname "$0")/../../examples/auction
limit=120 exec "$example/demo.sh" "${1:?usage: auction_test.sh BUILD_DIRECTORY}"
