#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# unpacked.sh FOLDER PROGRAM PACKAGE: prints the path prefix of a server's program, which is empty if
# the program is installed. Otherwise the package and its missing dependencies are unpacked into
# FOLDER, because installing them would start a server. PROGRAM is a path and may contain a *.
# If COPPICE_SERVERS_SUITE names a Debian release, that release's package is always used.
set -eu
folder=$1 program=$2 package=$3
if [ -n "${COPPICE_SERVERS_SUITE:-}" ]; then
  exec "$(dirname "$0")/../tests/systems/unpack_suite.sh" "$folder" "$COPPICE_SERVERS_SUITE" "$package"
fi
compgen -G "$program" >/dev/null && exit 0
mkdir -p "$folder"
exec 9>"$folder/lock"
flock 9  # tests run side by side
if ! compgen -G "$folder$program" >/dev/null; then
  scratch=$(mktemp -d "$folder/debs-XXXXXX")
  trap 'rm -rf "$scratch"' EXIT
  fetch() {
    local all
    all=$(apt-get -s install --no-install-recommends "$package" | awk '$1 == "Inst" { print $2 }')
    [ -n "$all" ] || return 1
    # shellcheck disable=SC2086 # one word for each package
    (cd "$scratch" && apt-get -qq -o APT::Sandbox::User=root download $all >&2)
  }
  fetch 2>/dev/null || { apt-get -qq update >&2 && fetch; }
  for deb in "$scratch"/*.deb; do dpkg -x "$deb" "$folder"; done
  ln -sfn "usr/lib/$(gcc -print-multiarch)" "$folder/libraries"
fi
echo "$folder"
