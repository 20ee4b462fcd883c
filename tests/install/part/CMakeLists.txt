# SPDX-License-Identifier: BSD-3-Clause
# Coppice as a part of another project, from its sources. COPPICE is where they are.
cmake_minimum_required(VERSION 4.4)
project(part LANGUAGES CXX)

include(FetchContent)
FetchContent_Declare(coppice SOURCE_DIR ${COPPICE})
FetchContent_MakeAvailable(coppice)

add_executable(part ../consumer/main.cpp)
target_link_libraries(part PRIVATE coppice::runtime)
coppice_check_coroutines(part)
