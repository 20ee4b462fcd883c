#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# compiler_cache.sh COMPILER: with cmake/cached_compiler.sh, a second checkout reuses all objects of
# the first, and none of the changes below leaves a stale object.
#
# The sample has a plain source, a unity file, and a unity file with a precompiled header. As in
# Coppice, its headers are found through a link in the build folder.
set -u
compiler=$1
cmake_folder=$(realpath "$(dirname "$0")/../../cmake")
for program in ccache "$compiler"; do
  command -v "$program" >/dev/null || { echo "skipped: $program is not installed" && exit 77; }
done
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
unset "${!CCACHE_@}"
export CCACHE_DIR=$scratch/cache CCACHE_STATSLOG=$scratch/log
wrong=0 build=build/sample

configure() {  # configure CMAKE-ARGUMENT...
  cmake -S . -B "$build" -G Ninja -DCMAKE_CXX_COMPILER="$compiler" -DCMAKE_BUILD_TYPE=Debug \
    -DCMAKE_CXX_COMPILER_LAUNCHER="$PWD/cmake/cached_compiler.sh" "$@" >/dev/null || exit 1
}
enter_new_checkout() {  # enter_new_checkout NAME
  mkdir -p "$scratch/$1"/{cmake,headers} && cd "$scratch/$1" || exit 1
  cp "$cmake_folder"/{cached_compiler.sh,fast_allocator.sh,{precompiled,hidden}_headers.cmake} cmake/
  cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(COPPICE_TESTS ON)
include(cmake/precompiled_headers.cmake)
include(cmake/hidden_headers.cmake)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/include)
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/headers ${PROJECT_BINARY_DIR}/include/sample SYMBOLIC)
include_directories(${PROJECT_BINARY_DIR}/include)
add_compile_options(-Werror -DOPTION=${OPTION})
coppice_header_set(common LIBRARY <sample/outer.hpp> OPTIONS ${HEADER_OPTION} ALSO_GCC)
add_library(unity OBJECT unity.cpp)
target_include_directories(unity PRIVATE headers)
coppice_track_hidden_headers(unity . headers)
add_library(precompiled OBJECT precompiled.cpp)
set_target_properties(unity precompiled PROPERTIES UNITY_BUILD ON)
coppice_use_headers(common precompiled)
add_executable(sample main.cpp)
target_link_libraries(sample PRIVATE unity precompiled)
END
  echo 'constexpr int inner = 1;' >headers/inner.hpp
  echo 'constexpr int plain = 1;' >headers/plain.hpp
  printf '%s\n' '#pragma once' '#include <sample/inner.hpp>' \
    'constexpr int outer = inner * 100 + OPTION;' >headers/outer.hpp
  echo 'int precompiled() { return outer; }' >precompiled.cpp
  printf '%s\n' '#include "plain.hpp"' 'int unity() { return 10 + plain; }' >unity.cpp
  printf '%s\n' '#include <cstdio>' 'int unity(), precompiled();' \
    'const char* file = "file " __FILE__;' \
    'int main() { std::printf("%d %d %d", OPTION, unity(), precompiled()); }' >main.cpp
  configure -DOPTION=1
}

# Builds, and compares the program's output and the sources that the compiler had to compile.
expect() {  # expect WHAT OUTPUT MISSES
  local output misses
  : >"$CCACHE_STATSLOG"
  output=$(ninja -C "$build" 2>&1) && output=$("$build/sample")
  misses=$(awk '/^# / { file[++call] = $0 } /^direct_cache_hit$/ { delete file[call] }
                END { for (call in file) print file[call] }' "$CCACHE_STATSLOG" |
    sed -nE 's/^# (.*\/)?(main|unity|precompiled)(\.cpp|_unity_0_cxx\.cxx)$/\2/p' | sort | xargs)
  [[ $output == "$2" && $misses == "$3" ]] && return
  printf '%s: expected "%s" and misses of "%s", but got misses of "%s" and:\n%s\n' "$1" "$2" "$3" \
    "$misses" "$output"
  wrong=1
}
# Keeps the file's size, which a compiler would notice by itself.
edit() { sed -i "s/$2/$3/" "$1"; }  # edit FILE OLD NEW

enter_new_checkout first
expect "an empty cache" '1 11 101' 'main precompiled unity'

build=build/other
configure -DOPTION=1
expect "a second build folder" '1 11 101' ''

# While the first checkout exists, an object that refers to its files would look up to date.
enter_new_checkout 'deeper/with a space'
expect "a second checkout" '1 11 101' ''
ninja -C "$build" | grep -q 'no work to do' || { echo "a second build has work" && wrong=1; }
grep -qaF 'file ../../main.cpp' "$build/sample" || { echo "__FILE__ is not relative" && wrong=1; }
edit unity.cpp 10 20
expect "a source of a unity file" '1 21 101' unity
edit headers/plain.hpp '= 1' '= 2'
expect "a header" '1 22 101' unity
edit headers/inner.hpp '= 1' '= 2'
expect "an input of the precompiled header" '1 22 201' precompiled
configure -DOPTION=2
expect "an option" '2 22 202' 'main precompiled unity'
configure -DHEADER_OPTION=-Wall
expect "an option of the precompiled header alone" '2 22 202' precompiled

edit headers/inner.hpp '= 2' '= 5'
mkdir "$scratch/no_ccache" && find /usr/bin/ -mindepth 1 ! -name ccache -exec ln -st "$scratch/no_ccache" {} +
PATH=$scratch/no_ccache ninja -C "$build" headers_common >/dev/null
expect "a header that was precompiled without ccache" '2 22 502' precompiled

enter_new_checkout hiding
echo 'constexpr int plain = 3;' >plain.hpp
expect "a new header that hides another" '1 13 101' unity

enter_new_checkout changed
edit headers/inner.hpp '= 1' '= 3'
expect "a new checkout with another input of the precompiled header" '1 11 301' precompiled

# This compiler replaces an input with an older file after it has read it. The object that follows,
# which still has the old value, must not be stored for the new input.
cat >"$scratch/editing" <<END
#!/bin/bash
"$compiler" "\$@" || exit
[[ \$* != *c++-header* || ! -e ../../next ]] || { sleep 0.1 && mv ../../next ../../headers/inner.hpp; }
END
chmod +x "$scratch/editing"
compiler=$scratch/editing
enter_new_checkout edited_meanwhile
sed 's/= 1/= 4/' headers/inner.hpp >next && touch -r headers/inner.hpp next
ninja -C "$build" >/dev/null 2>&1
enter_new_checkout after_that_edit
edit headers/inner.hpp '= 1' '= 4'
expect "an input that changed while it was precompiled" '1 11 401' precompiled
exit $wrong
