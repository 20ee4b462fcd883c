#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# manual.sh COMMAND DOCDIR: the installed command names the installed manual, whose links all work
# without the source tree.
set -eu
folder=$(realpath -e "${2:?usage: manual.sh COMMAND DOCDIR}")
# Later versions of CLI11 wrap the text.
help=$("$1" --help | tr -s ' \n' ' ')
[[ $help == *"docs/README.md in $folder."* ]] || { echo "--help does not name $folder" && exit 1; }
exec "$(dirname "$0")/../layout/links.sh" "$folder"
