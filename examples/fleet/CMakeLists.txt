# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(fleet LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

set(COPPICE_GIT_URL "" CACHE STRING "Build Coppice from this repository; empty: use the installed one")
set(COPPICE_GIT_TAG main CACHE STRING "Its branch, tag or commit")
if(COPPICE_GIT_URL)
  include(FetchContent)
  FetchContent_Declare(coppice GIT_REPOSITORY ${COPPICE_GIT_URL} GIT_TAG ${COPPICE_GIT_TAG})
  FetchContent_MakeAvailable(coppice)
elseif(NOT TARGET coppice::runtime)  # it exists in Coppice's own tree
  find_package(coppice 0.4 REQUIRED COMPONENTS runtime runtime_testing)
endif()

add_executable(fleet main.cpp hsm.cpp)
target_link_libraries(fleet PRIVATE coppice::runtime)
coppice_check_coroutines(fleet)

find_package(doctest QUIET)
if(doctest_FOUND AND (PROJECT_IS_TOP_LEVEL OR COPPICE_TESTS))
  enable_testing()
  add_executable(fleet_test fleet_test.cpp)
  target_link_libraries(fleet_test PRIVATE coppice::runtime_testing doctest::doctest)
  add_test(NAME fleet_test COMMAND fleet_test)
  set_tests_properties(fleet_test PROPERTIES LABELS long)  # it takes long to compile
endif()
