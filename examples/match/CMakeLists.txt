# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(match LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

set(COPPICE_GIT_URL "" CACHE STRING "Build Coppice from this repository; empty: use the installed one")
set(COPPICE_GIT_TAG main CACHE STRING "Its branch, tag or commit")
if(COPPICE_GIT_URL)
  include(FetchContent)
  FetchContent_Declare(coppice GIT_REPOSITORY ${COPPICE_GIT_URL} GIT_TAG ${COPPICE_GIT_TAG})
  FetchContent_MakeAvailable(coppice)
elseif(NOT TARGET coppice::runtime)  # it exists in Coppice's own tree
  find_package(coppice 0.9 REQUIRED COMPONENTS runtime)
endif()

add_executable(match main.cpp)
target_link_libraries(match PRIVATE coppice::runtime)
coppice_check_coroutines(match)

if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(up COMMAND coppice up WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} USES_TERMINAL)
  add_dependencies(up match)
endif()
