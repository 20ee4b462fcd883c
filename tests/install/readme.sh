#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# readme.sh COMPILER FLAGS PC-FOLDER README FOLDER COMMAND: the program of the README compiles as it
# is pasted, against the installed package and with the manual's commands for a precompiled header.
# Its cluster prints what the README shows.
set -eu
compiler=$1 flags=$2 readme=$4 folder=$5
export PKG_CONFIG_PATH=$3
mkdir -p "$folder"

# The block with `main`, or the one with commands and their output.
block() {
  awk -v wanted="$1" '
    /^```/ && inside {
      if (wanted == "program" ? text ~ /\nint main/ : text ~ /^\$ /) printf "%s", text
      inside = 0; text = ""; next
    }
    /^```/ { inside = 1; next }
    inside { text = text $0 "\n" }' "$readme"
}
block program >"$folder/shop.cpp"
# The manual's commands name g++. A precompiled header that does not fit must not be ignored.
# shellcheck disable=SC2086,SC2317 # a list of flags; the commands call it
g++() { command "$compiler" $flags -Werror=invalid-pch "$@"; }
commands=$(awk '/^<!-- checked: install.readme -->$/ { here = 1; next }
                here && /^```/ { if (inside++) exit; next } inside' \
  "$(dirname "$readme")/docs/concepts/linking.md")
rm -f "$folder/shop" "$folder"/*.gch
(cd "$folder" && eval "$commands" && ls ./*.gch shop)

block transcript >"$folder/commands"
here=$(dirname "$0")
exec "$here/../harness/run.sh" "$here/readme_commands.py" "$6" "$folder/shop" "$folder/commands"
