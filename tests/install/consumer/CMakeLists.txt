# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)

find_package(coppice 0.1 REQUIRED COMPONENTS actors supervision runtime actors_testing
                                          runtime_testing runtime_core postgresql kafka
                                          shared_testing)

add_executable(consumer main.cpp)
target_link_libraries(consumer PRIVATE coppice::runtime)
coppice_check_coroutines(consumer)

add_executable(shared_consumer main.cpp)
target_link_libraries(shared_consumer PRIVATE coppice::shared_testing)

add_executable(one_engine one_engine.cpp)
target_link_libraries(one_engine PRIVATE coppice::runtime_core coppice::postgresql)

enable_testing()
add_test(NAME consumer COMMAND consumer)
add_test(NAME shared_consumer COMMAND shared_consumer)
add_test(NAME one_engine COMMAND one_engine)
