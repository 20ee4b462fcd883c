# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(pubsub LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

if(NOT TARGET coppice::runtime)  # it exists in Coppice's own tree
  find_package(coppice 0.6 REQUIRED COMPONENTS runtime)
endif()

add_executable(pubsub main.cpp)
target_link_libraries(pubsub PRIVATE coppice::runtime)
coppice_check_coroutines(pubsub)
