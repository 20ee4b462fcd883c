#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# unpack_suite.sh FOLDER SUITE PACKAGE: unpacks a server package of another Debian release into
# FOLDER/SUITE/PACKAGE and prints that path. Its programs are relinked to that release's loader and
# libraries, so they run on this system without a chroot. No maintainer script runs.
set -euo pipefail
suite=$2 package=$3
mkdir -p "$1/$suite"
folder=$(realpath "$1/$suite")
root=$folder/$package
libraries=$root/usr/lib/$(gcc -print-multiarch)

# shellcheck source=tests/systems/private_apt.sh
. "$(dirname "$0")/private_apt.sh"

# Unpacks the server, its runtime and their libraries. Shell tools come from this system.
unpack() {
  local names
  names=$(with_dependencies "$package" |
    grep -E "^(lib|zlib|erlang-|${package%%-*})" | grep -vE 'perl|python|-bin$')
  # shellcheck disable=SC2086 # one word for each package
  unpack_packages "$root" $names
}

# Unlike LD_LIBRARY_PATH, an RPATH does not affect the programs of this system that a server starts.
relink() {
  local file loader
  while IFS= read -r file; do
    ln -sfn "$root$(readlink "$file")" "$file"
  done < <(find "$root" -type l -lname '/usr/*')
  while IFS= read -r file; do
    loader=$(patchelf --print-interpreter "$file" 2>/dev/null) || continue
    patchelf --set-interpreter "$libraries/${loader##*/}" "$file"
    patchelf --force-rpath --set-rpath "$libraries" "$file"
  done < <(find "$root" -type f -executable ! -name '*.so' ! -name '*.so.*')
}

exec 9>"$folder/lock"
flock 9  # tests run in parallel
# The paths in the programs are absolute, so a folder that was moved is unpacked again.
if [ "$(cat "$root/complete" 2>/dev/null)" != "$root" ]; then
  command -v patchelf >/dev/null || fail "patchelf is missing; run cmake/packages.sh systems"
  {
    update_lists "$suite"
    unpack
    relink
  } >&2
  echo "$root" >"$root/complete"
fi
echo "$root"
