#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# fast_debug_build.sh CMAKE COMPILER PACKAGE-FOLDER: the commands that coppice_fast_debug_build gives
# a project. install.start builds and runs such a project.
set -eu
cmake=$1 compiler=$2 package=$3
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
unset CXXFLAGS LDFLAGS CMAKE_BUILD_TYPE
echo 'int main() {}' >main.cpp
touch own.hpp
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
find_package(coppice REQUIRED COMPONENTS runtime)
foreach(target plain listed own_linker optimised_at_link)
  add_executable(${target} main.cpp)
  target_link_libraries(${target} PRIVATE coppice::runtime)
endforeach()
target_link_options(own_linker PRIVATE -fuse-ld=bfd)
target_compile_options(optimised_at_link PRIVATE -flto)
coppice_fast_debug_build(plain ${EXTRA})
coppice_fast_debug_build(listed HEADERS <coppice/actors/actor.hpp> own.hpp)
coppice_fast_debug_build(own_linker)
coppice_fast_debug_build(optimised_at_link)
END

configure() {
  "$cmake" -B build -Dcoppice_DIR="$package" -DCMAKE_CXX_COMPILER="$compiler" "$@" >log 2>&1
}
check() {  # check DESCRIPTION EXPECTED ACTUAL
  [[ $3 =~ ^($2)$ ]] || { echo "FAILED: $1: expected '$2', but found '$3'"; exit 1; }
  echo "ok: $1"
}
linker_of() { ninja -C build -t commands "$1" | tail -n 1 | grep -o -- '-fuse-ld=[a-z]*' | xargs; }
precompiled() {  # precompiled TARGET [CONFIGURATION]
  local file=build/CMakeFiles/$1.dir/${2:-}/cmake_pch.hxx
  [ ! -e "$file" ] || sed -n 's/^#include .\(.*\).$/\1/p' "$file" | xargs
}
fast='-fuse-ld=lld'  # which the tests' packages include

configure -G Ninja -DCMAKE_BUILD_TYPE=Debug || { cat log; exit 1; }
check "Debug precompiles coppice.hpp" coppice/coppice.hpp "$(precompiled plain)"
check "HEADERS replace it" "coppice/actors/actor.hpp /.*/own.hpp" "$(precompiled listed)"
check "no scan for modules defeats it" 0 "$(ninja -C build -t commands plain | grep -c modmap)"
check "Debug uses a fast linker" "$fast" "$(linker_of plain)"
check "a target keeps its own linker" -fuse-ld=bfd "$(linker_of own_linker)"
check "a target with LTO keeps the default linker" '' "$(linker_of optimised_at_link)"

configure -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=bfd
check "a project keeps its own linker" -fuse-ld=bfd "$(linker_of plain)"

configure -DEXTRA=listed || true
check "a second target is refused" 1 "$(grep -c 'unknown argument listed' log)"

rm -r build
configure -G Ninja -DCMAKE_BUILD_TYPE=Release
check "Release does not change" '' "$(precompiled plain)$(linker_of plain)"

rm -r build
configure -G 'Ninja Multi-Config'
check "of several configurations, Debug changes" "coppice/coppice.hpp $fast" \
  "$(precompiled plain Debug) $(linker_of plain:Debug)"
mv build/build-Release.ninja build/build.ninja
check "of several configurations, Release does not" '' \
  "$(precompiled plain Release)$(linker_of plain:Release)"
