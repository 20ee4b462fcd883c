#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# examples/first prints what docs/concepts/actors.md shows. Usage: first_test.sh BUILD_DIRECTORY
set -euo pipefail
program=${1:?usage: first_test.sh BUILD_DIRECTORY}/examples/first/first
shown=$(awk '/^<!-- prints -->$/ { here = 1; next }
  here && /^```/ { if (inside++) exit; next } inside' "$(dirname "$0")/../../docs/concepts/actors.md")
# How much was handled at that moment may differ.
mask() { sed -E 's/\b(waiting|handled) [0-9]+/\1 N/g'; }
printed=$("$program" --tree)
diff <(mask <<<"$shown") <(mask <<<"$printed")
