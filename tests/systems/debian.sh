#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# debian.sh SUITE COMMAND...: runs a command in this checkout on another Debian, `trixie` say, which
# it makes below build/systems/SUITE with debootstrap, from the mirror that this machine uses:
#
#   tests/systems/debian.sh trixie cmake/packages.sh build
#
# The checkout is copied into it each time; what was built there stays.
# shellcheck disable=SC2016 # what apt and the inner shell expand
set -eu
if [ $# -lt 2 ]; then
  echo "usage: debian.sh SUITE COMMAND..." >&2
  exit 2
fi
[ "$(id -u)" -eq 0 ] || exec sudo "$0" "$@"
cd "$(dirname "$0")/../.."
suite=$1 root=$PWD/build/systems/$1
shift

if [ ! -e "$root/complete" ]; then
  cmake/packages.sh systems
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' | grep -v security |
    head -n 1)
  rm -rf "$root"
  mkdir -p "$root"
  debootstrap --variant=minbase "$suite" "$root" ${mirror:+"$mirror"}
  touch "$root/complete"
fi

mkdir -p "$root/coppice"
find "$root/coppice" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
# With its own date, a file that was edited during the previous run would look older than its object.
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - |
  tar -x --touch -C "$root/coppice"
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
[ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$root/usr/local/share/"
! command -v micromamba >/dev/null || cp -L "$(command -v micromamba)" "$root/usr/local/bin/"

# What is mounted goes with the command.
exec unshare --mount bash -c '
  mount --make-rprivate / && mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" || exit 1
  exec chroot "$0" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin TERM="${TERM:-dumb}" \
    bash -c "cd /coppice && exec \"\$@\"" bash "$@"' "$root" "$@"
