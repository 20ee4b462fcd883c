# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(auction LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

set(COPPICE_GIT_URL "" CACHE STRING "Build Coppice from this repository; empty: use the installed one")
set(COPPICE_GIT_TAG main CACHE STRING "Its branch, tag or commit")
if(COPPICE_GIT_URL)
  include(FetchContent)
  FetchContent_Declare(coppice GIT_REPOSITORY ${COPPICE_GIT_URL} GIT_TAG ${COPPICE_GIT_TAG})
  FetchContent_MakeAvailable(coppice)
elseif(NOT TARGET coppice::runtime)  # it exists in Coppice's own tree
  find_package(coppice 0.9 REQUIRED COMPONENTS runtime runtime_testing)
endif()

add_executable(auction main.cpp)
target_link_libraries(auction PRIVATE coppice::runtime)
coppice_check_coroutines(auction)
coppice_fast_debug_build(auction)

find_package(doctest QUIET)
if(doctest_FOUND AND (PROJECT_IS_TOP_LEVEL OR COPPICE_TESTS))
  enable_testing()
  add_executable(auction_test auction_test.cpp)
  target_link_libraries(auction_test PRIVATE coppice::runtime_testing doctest::doctest)
  coppice_fast_debug_build(auction_test)
  add_test(NAME auction_test COMMAND auction_test)
endif()
