#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# packages.sh SECTION...: installs what is missing of these sections of packages.txt, beside it.
set -u
list=$(dirname "$0")/packages.txt

rows=()
for section in "$@"; do
  mapfile -t -O ${#rows[@]} rows < <(awk -v wanted="[$section]" \
    '/^\[/ { on = $0 == wanted; next } on && !/^(#|$)/' "$list")
done
if [ ${#rows[@]} -eq 0 ]; then
  echo "usage: packages.sh SECTION...; $list has the sections"
  exit 2
fi
# Without apt, only the programs of a build are checked here. CMake names the missing libraries.
if ! command -v apt-cache >/dev/null; then
  declare -A program_of=([g++]=${CXX:-c++} [ninja-build]=ninja [curl]=curl
    [clang-22]=clang++-22 [lld]=ld.lld [python3]=python3)
  missing=()
  for row in "${rows[@]}"; do
    program=${program_of[$row]:-}
    [ -z "$program" ] || command -v "${program%% *}" >/dev/null || missing+=("$program")
  done
  [ ${#missing[@]} -gt 0 ] || exit 0
  echo "This system has no apt, so nothing was installed. These programs are missing:"
  printf '  %s\n' "${missing[@]}"
  echo "Install them, or use the development container. docs/platforms.md describes both ways."
  exit 1
fi

# look: $missing is the packages to install, $unknown the rows of which apt knows none.
look() {
  local -A state=()
  local name said row package
  while read -r name said; do state[$name]=$said; done < <(
    tr -d '|' <<<"${rows[*]}" | LC_ALL=C xargs apt-cache policy | awk '
      /^[^ ]/ { name = substr($1, 1, length($1) - 1) }
      /^  Installed:/ { here = $2 != "(none)" }
      /^  Candidate:/ && $2 != "(none)" { print name, here ? "installed" : "known" }')
  missing=() unknown=()
  for row in "${rows[@]}"; do
    for package in ${row//|/ }; do
      case ${state[$package]:-} in
        installed) continue 2 ;;
        known) missing+=("$package") && continue 2 ;;
      esac
    done
    unknown+=("$row")
  done
}

look
[ $((${#missing[@]} + ${#unknown[@]})) -eq 0 ] && exit 0
as_root=()
if [ "$(id -u)" -ne 0 ]; then
  if ! command -v sudo >/dev/null; then
    echo "Packages are missing, and you are neither root nor have sudo. Have someone install:"
    printf '  %s\n' "${missing[@]}" "${unknown[@]}"
    exit 1
  fi
  as_root=(sudo)
fi
"${as_root[@]}" apt-get -qq update || exit 1
look
if [ ${#unknown[@]} -gt 0 ]; then
  echo "apt knows none of these packages, which Debian 12 and later have; what are its sources?"
  printf '  %s\n' "${unknown[@]}"
  exit 1
fi
echo "Installing ${missing[*]}"
if ! "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
  apt-get -qq install -y --no-install-recommends --no-remove "${missing[@]}" >/dev/null; then
  echo "apt-get could not install ${missing[*]}; its reasons stand above."
  exit 1
fi
