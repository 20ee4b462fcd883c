# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(starter LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

if(NOT TARGET coppice::runtime)  # in Coppice's own tree it is there already
  find_package(coppice 0.9 REQUIRED COMPONENTS runtime)
endif()

add_executable(starter starter.cpp)
target_link_libraries(starter PRIVATE coppice::runtime)
coppice_check_coroutines(starter)  # rejects code that the compiler gets wrong

# A Debug build is for editing: it parses Coppice's headers only once, and uses a fast linker.
coppice_fast_debug_build(starter HEADERS  # add the headers that you begin to use
                         <coppice/actors/failure_kind.hpp>
                         <coppice/runtime/durable/durable.hpp>
                         <coppice/runtime/http/listener.hpp>
                         <coppice/runtime/http/routes.hpp>
                         <coppice/runtime/node/node.hpp>)
