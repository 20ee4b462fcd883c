# SPDX-License-Identifier: BSD-3-Clause
# Downloads and unpacks Debian packages without installing them: sourced. The functions keep apt's
# lists in $folder/apt, and use the mirror of this machine.
# shellcheck shell=bash disable=SC2016,SC2154 # apt expands $(REPO_URI); the caller sets $folder

fail() { echo "${0##*/}: $1" >&2 && exit 1; }

# apt-get with its own sources and lists, which regards no package as installed.
private_apt() {
  apt-get -qq -o Dir::Etc::SourceList="$folder/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
    -o Dir::Etc::Preferences=- -o Dir::Etc::PreferencesParts=/dev/null -o APT::Default-Release= \
    -o Dir::State="$folder/apt" -o Dir::State::status=/dev/null -o Dir::Cache="$folder/apt" \
    -o APT::Sandbox::User=root -o Acquire::Languages=none -o Acquire::GzipIndexes=false \
    -c "$folder/apt/apt.conf" "$@"
}

# update_lists SUITE [ARCHITECTURE]: selects the packages for the other functions.
update_lists() {
  local mirror
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' |
    awk '!/security/ && !found++')
  [ -n "$mirror" ] || fail "apt knows no Debian mirror; run apt-get update"
  mkdir -p "$folder/apt/lists/partial"
  printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke{,-Success} >"$folder/apt/apt.conf"
  [ $# -eq 1 ] || printf 'APT::%s "%s";\n' Architecture "$2" Architectures "$2" >>"$folder/apt/apt.conf"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" \
    >"$folder/apt/sources.list"
  private_apt update --error-on=any
}

# with_dependencies PACKAGE...: prints one name per line.
with_dependencies() {
  private_apt -s install --no-install-recommends "$@" | awk '$1 == "Inst" { print $2 }'
}

# unpack_packages ROOT PACKAGE...: replaces the folder ROOT. No maintainer script runs.
unpack_packages() {
  local deb
  rm -rf "$1"
  mkdir -p "$1/debs"
  (cd "$1/debs" && private_apt download "${@:2}")
  for deb in "$1"/debs/*.deb; do dpkg -x "$deb" "$1"; done
  rm -r "$1/debs"
}
