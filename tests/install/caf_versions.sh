#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# caf_versions.sh CMAKE COMPILER PACKAGE-FOLDER CAF-VERSION: which installations of CAF a build of
# Coppice accepts, and which the package that was built with CAF-VERSION accepts. The installations
# are mocks that have only what FindCAF.cmake reads.
set -euo pipefail
cmake=$1 compiler=$2 package=$3 built_with=${4%.*}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
unset CAF_ROOT

cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(search LANGUAGES CXX)
if(WANTED STREQUAL "coppice")
  find_package(coppice REQUIRED COMPONENTS actors)
else()
  set(CMAKE_MODULE_PATH ${coppice_DIR})
  find_package(CAF MODULE REQUIRED)
endif()
message(STATUS "uses CAF ${CAF_VERSION} from ${CAF_CORE_LIBRARY}")
END

mock() {  # mock FOLDER HEADER DEFINITION...
  mkdir -p "$1/include/caf/detail" "$1/lib"
  touch "$1/include/caf/actor_system.hpp" "$1/lib/libcaf_core.so"
  echo block_dtor >"$1/include/caf/actor_control_block.hpp"
  printf '#define %s\n' "${@:3}" >"$1/include/caf/$2"
}
for minor in 17 18 19; do
  mock "0.$minor" config.hpp "CAF_VERSION ${minor}00"
done
for minor in 0 1 2; do
  mock "1.$minor" detail/build_config.hpp "CAF_VERSION 0${minor}00" "CAF_VERSION_STR \"1.$minor.0\""
done
cp -r 1.1 development
echo >development/include/caf/actor_control_block.hpp
cp -r 1.1 headers
rm -r headers/lib

# All cases share one build folder, so each also shows that the previous result is not reused.
expect() {  # expect PACKAGE FOLDER-OR-NOTHING EXIT-STATUS TEXT
  local status=0 output
  output=$("$cmake" -G Ninja -S . -B build -DCMAKE_CXX_COMPILER="$compiler" -Dcoppice_DIR="$package" \
    -DWANTED="$1" -DCAF_ROOT="${2:+$work/$2}" 2>&1 | tr -s ' \n' ' ') || status=$?
  [[ $status == "$3" && $output == *"$4"* ]] && return
  echo "$1 with CAF_ROOT '$2': expected status $3 and '$4', but got $status and: $output"
  exit 1
}

for version in 0.17 1.1; do
  expect CAF $version 0 "uses CAF $version.0 from $work/$version/lib/libcaf_core.so"
done
for version in 0.18 0.19 1.0 1.2; do
  expect CAF $version 1 "Coppice needs CAF 0.17 or 1.1 and found CAF $version.0 in $work/$version"
done
expect CAF development 1 "found a development version of CAF"
expect CAF headers 1 "no library caf_core, in $work/headers"
expect CAF missing 1 "found no CAF in $work/missing. Install the C++ Actor Framework"

other=1.1
[ "$built_with" = 0.17 ] || other=0.17
expect coppice "$built_with" 0 "uses CAF $built_with.0 from $work"
expect coppice $other 1 "Coppice needs CAF $built_with and found CAF $other.0"
expect coppice '' 0 "uses CAF $4 from"
