# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(embedded LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

if(NOT TARGET coppice::runtime_core)  # it exists in Coppice's own tree
  find_package(coppice REQUIRED COMPONENTS runtime_core)
endif()

# The program's own dependencies.
find_package(Boost CONFIG REQUIRED)
find_package(spdlog REQUIRED)

add_executable(embedded embedded.cpp)
target_link_libraries(embedded PRIVATE coppice::runtime_core Boost::headers spdlog::spdlog)
