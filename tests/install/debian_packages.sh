#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# debian_packages.sh DIRECTORY: installs the two packages in DIRECTORY into an empty root, each in
# place of the other, and checks their files and dependencies.
set -euo pipefail
directory=${1:?usage: debian_packages.sh DIRECTORY}
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/var/lib/dpkg"

fail() { echo "$1" && exit 1; }
dependencies() { dpkg-deb --field "$directory/$1"_*.deb Depends; }

switch_to() {
  local file output
  output=$(PATH=$PATH:/usr/sbin:/sbin dpkg --root "$root" --log /dev/null \
    --force-depends,not-root --install "$directory/$1"_*.deb 2>&1) || fail "$output"
  for file in bin/coppice lib/systemd/system/coppice@.service share/man/man1/coppice.1.gz \
    share/coppice/kubernetes/chart/templates/statefulset.yaml "share/doc/$1/copyright" \
    share/doc/coppice/docs/operating/alerts.md; do
    [ -f "$root/usr/$file" ] || fail "$1 lacks $file"
  done
  compgen -G "$root/usr/lib/*/libcoppice_shared.so.*" >/dev/null || fail "$1 lacks the shared library"
}

switch_to coppice-dev
switch_to coppice-runtime
! find "$root" -name '*.hpp' -o -name '*.a' | grep -v /share/doc/coppice/examples/ ||
  fail "coppice-runtime has development files"
switch_to coppice-dev
[ -f "$root/usr/include/coppice/coppice.hpp" ] || fail "coppice-dev lacks the headers"
[[ $(dependencies coppice-dev) != *coppice* ]] || fail "coppice-dev cannot be installed alone"

# A service can need any of these, even if the command does not.
needed=$(dependencies coppice-runtime)
for name in lib{caf-core,cctz,curl,nghttp2,pq,prometheus-cpp-core,rabbitmq,rdkafka,spdlog,sqlite,ssl} tzdata; do
  [[ $needed == *"$name"* ]] || fail "coppice-runtime does not depend on $name"
done
[[ $needed != *-dev* ]] || fail "coppice-runtime depends on a development package: $needed"
