#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# unpack_suite.sh FOLDER SUITE PACKAGE: unpacks a server package of another Debian release into
# FOLDER/SUITE/PACKAGE and prints that path. Its programs are relinked to that release's loader and
# libraries, so they run on this system without a chroot. No maintainer script runs.
# shellcheck disable=SC2016 # apt expands $(REPO_URI)
set -euo pipefail
suite=$2 package=$3
mkdir -p "$1/$suite"
folder=$(realpath "$1/$suite")
root=$folder/$package
libraries=$root/usr/lib/$(gcc -print-multiarch)

fail() { echo "unpack_suite.sh: $1" >&2 && exit 1; }

# apt-get with its own sources and lists, which regards no package as installed.
private_apt() {
  apt-get -qq -o Dir::Etc::SourceList="$folder/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
    -o Dir::Etc::Preferences=- -o Dir::Etc::PreferencesParts=/dev/null -o APT::Default-Release= \
    -o Dir::State="$folder/apt" -o Dir::State::status=/dev/null -o Dir::Cache="$folder/apt" \
    -o APT::Sandbox::User=root -o Acquire::Languages=none -o Acquire::GzipIndexes=false \
    -c "$folder/apt/no-hooks.conf" "$@"
}

update_lists() {
  local mirror
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' |
    awk '!/security/ && !found++')
  [ -n "$mirror" ] || fail "apt knows no Debian mirror; run apt-get update"
  mkdir -p "$folder/apt/lists/partial"
  printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke{,-Success} >"$folder/apt/no-hooks.conf"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" \
    >"$folder/apt/sources.list"
  private_apt update --error-on=any
}

# Unpacks the server, its runtime and their libraries. Shell tools come from this system.
unpack() {
  local names deb
  names=$(private_apt -s install --no-install-recommends "$package" | awk '$1 == "Inst" { print $2 }' |
    grep -E "^(lib|zlib|erlang-|${package%%-*})" | grep -vE 'perl|python|-bin$')
  rm -rf "$root"
  mkdir -p "$root/debs"
  # shellcheck disable=SC2086 # one word for each package
  (cd "$root/debs" && private_apt download $names)
  for deb in "$root"/debs/*.deb; do dpkg -x "$deb" "$root"; done
  rm -r "$root/debs"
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
    update_lists
    unpack
    relink
  } >&2
  echo "$root" >"$root/complete"
fi
echo "$root"
