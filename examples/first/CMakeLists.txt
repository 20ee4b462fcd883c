# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(first LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

if(NOT TARGET coppice::runtime_core)  # it exists in Coppice's own tree
  find_package(coppice 0.9 REQUIRED COMPONENTS runtime_core)
endif()

add_executable(first first.cpp)
target_link_libraries(first PRIVATE coppice::runtime_core)
coppice_check_coroutines(first)
coppice_fast_debug_build(first HEADERS <coppice/runtime/node/node.hpp>)
