#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# arm64.sh BUILD: cross-compiles for arm64 with clang, and runs under qemu-user the suites of actors
# and supervision, the tests of what differs between processors, and examples/starter on a store
# that x86-64 has written. BUILD is a native build that has `starter` and `coppice_command`.
#
# The libraries and the emulator are unpacked below build/systems/arm64, so this needs no root, no
# foreign dpkg architecture and no binfmt entry. Emulation does not show weak memory ordering.
set -euo pipefail
if [ $# -ne 1 ] || [ ! -x "$1/examples/starter/starter" ] || [ ! -x "$1/runtime/coppice" ]; then
  echo "usage: arm64.sh BUILD, a native build that has the targets starter and coppice_command" >&2
  exit 2
fi
native=$(realpath "$1")
cd "$(dirname "$0")/../.."
if [ "$(uname -m)" != x86_64 ] || ! grep -qx ID=debian /etc/os-release; then
  echo "skipped: this check needs Debian on x86-64"
  exit 77
fi
# shellcheck source=tests/systems/private_apt.sh
. tests/systems/private_apt.sh

suite=forky  # the first Debian with the libraries of g++ 16
folder=$PWD/build/systems/arm64
sysroot=$folder/sysroot build=$folder/build
# A test that starts its own program again does so through COPPICE_EMULATOR.
export COPPICE_EMULATOR=$folder/qemu-aarch64 QEMU_LD_PREFIX=$sysroot

# The packages of cmake/packages.txt that have headers, and of several in a row the last.
development_packages() {
  sed -n '/^\[build\]/,/^$/p' cmake/packages.txt | grep -o '[^ ]*-dev$'
  printf '%s\n' "libstdc++-16-dev" doctest-dev librapidcheck-dev libmpack-dev
}

unpack_emulator() {
  update_lists "$suite"
  unpack_packages "$folder/qemu" qemu-user  # which is linked statically
  mv "$folder/qemu/usr/bin/qemu-aarch64" "$COPPICE_EMULATOR"
  rm -r "$folder/qemu"
}

unpack_sysroot() {
  local names link
  update_lists "$suite" arm64
  names=$(with_dependencies "$@")
  # shellcheck disable=SC2086 # one word for each package
  unpack_packages "$sysroot" $names
  [ -e "$sysroot/lib" ] || ln -s usr/lib "$sysroot/lib"
  while IFS= read -r link; do
    ln -sfn "$sysroot$(readlink "$link")" "$link"
  done < <(find "$sysroot" -type l -lname '/*')
  # Some CMake packages name their dependencies by absolute paths.
  find "$sysroot/usr/lib" -name '*.cmake' -exec \
    sed -i -E "s,([\";:])(/usr/lib/[^\";]*\.so),\1$sysroot\2,g" {} +
  # The emulator prefers the sysroot's files to this machine's, whatever a program opens.
  find "$sysroot" -mindepth 1 -maxdepth 1 ! -name usr ! -name lib -exec rm -rf {} +
}

configure() {
  PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_LIBDIR=$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig \
    cmake --preset test -B "$build" --log-level=WARNING -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
    -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_SYSROOT="$sysroot" \
    -DCMAKE_CXX_COMPILER_TARGET=aarch64-linux-gnu -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
    -DCMAKE_CROSSCOMPILING_EMULATOR="$COPPICE_EMULATOR"
}

mapfile -t packages < <(development_packages)
contents="$sysroot $suite ${packages[*]}"
if [ "$(cat "$folder/complete" 2>/dev/null)" != "$contents" ]; then
  echo "Unpacking qemu-user and the libraries for arm64 into $folder"
  rm -rf "$folder"
  unpack_emulator
  unpack_sysroot "${packages[@]}"
  echo "$contents" >"$folder/complete"
fi
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}
configure
cmake --build "$build" --parallel "$jobs" \
  --target actors_tests supervision_tests processor_tests starter

status=0
ctest --test-dir "$build" --parallel "$jobs" --output-on-failure --no-tests=error --timeout 3600 \
  -R '^(actors|supervision|processor)\.' || status=1
tests/systems/continue_store.sh "$native" "$COPPICE_EMULATOR" "$build/examples/starter/starter" ||
  status=1
exit $status
