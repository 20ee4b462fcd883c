#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# part.sh CMAKE COMPILER SOURCE_DIR BUILD: in a project that Coppice is part of, only what is linked
# would be built, and nothing of it installed; unless COPPICE_INSTALL is on. The project's LTO and
# its choice of a linker do no harm. Compiles only one file of the library.
set -u
cmake=$1 build=$4
configure() {
  "$cmake" --fresh -G Ninja -S "$(dirname "$0")/part" -B "$build" -DCMAKE_CXX_COMPILER="$2" \
    -DCOPPICE="$3" "${@:5}" >"$build.log" 2>&1 && return
  cat "$build.log"
  exit 1
}
libraries() {
  ninja -C "$build" -t commands all | grep -oE 'libcoppice_[a-z_]+\.a' | sort -u | xargs
}
failed=0
check() {  # check WHAT SHOULD IS
  [ "$2" = "$3" ] && return
  echo "$1: $3 instead of $2"
  failed=1
}

configure "$@"
check "what is built" 'libcoppice_actors.a libcoppice_runtime.a libcoppice_supervision.a' "$(libraries)"
check "what would be installed" 0 "$(grep -c _deps/coppice-build "$build/cmake_install.cmake")"
in_batches() {  # in_batches TARGET
  if grep -q "/$1\.dir/Unity/" "$build/build.ninja"; then echo yes; else echo no; fi
}
check "Coppice is compiled in batches" yes "$(in_batches coppice_durable)"
check "the project is compiled in batches" no "$(in_batches part)"

has_static_tls() { grep -c -m 1 static_tls "$build/build.ninja"; }

configure "$@" -DCMAKE_UNITY_BUILD=OFF -DCMAKE_SHARED_LINKER_FLAGS=-fuse-ld=lld
check "static TLS with lld" 0 "$(has_static_tls)"
check "Coppice is compiled in batches that are turned off" no "$(in_batches coppice_durable)"

configure "$@" -DCOPPICE_INSTALL=ON
check "what is built with COPPICE_INSTALL" "$(printf 'libcoppice_%s.a ' \
  actors actors_testing etcd kafka postgresql rabbitmq runtime runtime_core runtime_testing \
  supervision |
  sed 's/ $//')" "$(libraries)"
check "what would be installed with COPPICE_INSTALL" 1 \
  "$(grep -c _deps/coppice-build "$build/cmake_install.cmake")"

configure "$@" -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON -DCMAKE_CXX_FLAGS=-flto \
  -DCMAKE_SHARED_LINKER_FLAGS=-fuse-ld=bfd
check "static TLS with GNU ld" 1 "$(has_static_tls)"
object=_deps/coppice-build/actors/CMakeFiles/coppice_actors.dir/detail/throw_stack.cpp.o
set -e
cd "$build"
ninja coppice_hide_symbols "$object"
rm -f one.a
ar rcs one.a "$object"
_deps/coppice-build/coppice_hide_symbols one.a
"$2" -flto -shared -Wl,--whole-archive one.a -Wl,--no-whole-archive -o plugin.so
exported=$(nm -D --defined-only plugin.so)
check "the throw hook in a plugin with LTO" 1 "$(grep -c __cxa_init_primary <<<"$exported")"
check "exported symbols of a plugin with LTO" 0 "$(grep -c coppice <<<"$exported")"
exit $failed
