# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(coppice VERSION 0.9.0 LANGUAGES CXX
        DESCRIPTION "Supervised actors on the kernel of CAF")

option(COPPICE_EXAMPLES "Build the examples" ${PROJECT_IS_TOP_LEVEL})
option(COPPICE_BENCH "Build the benchmark and its peers" ${PROJECT_IS_TOP_LEVEL})
option(COPPICE_TESTS "Build the tests; needs doctest" ${PROJECT_IS_TOP_LEVEL})
if(NOT PROJECT_IS_TOP_LEVEL)
  option(COPPICE_INSTALL "Build all of Coppice, and install it with the project it is part of" OFF)
  # Otherwise only what is linked is built, and nothing of Coppice installed.
  if(NOT COPPICE_INSTALL)
    set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL TRUE)
  endif()
endif()
option(COPPICE_ETCD "Build the etcd engine" ON)
option(COPPICE_POSTGRESQL "Build the PostgreSQL engine; needs libpq" ON)
option(COPPICE_RABBITMQ "Build the RabbitMQ engine; needs rabbitmq-c" ON)
option(COPPICE_KAFKA "Build the Kafka engine; needs librdkafka" ON)
if((COPPICE_TESTS OR COPPICE_BENCH) AND
   NOT (COPPICE_ETCD AND COPPICE_POSTGRESQL AND COPPICE_RABBITMQ AND COPPICE_KAFKA))
  message(FATAL_ERROR "The tests and the benchmark need all engines: to leave one out, also set "
                      "COPPICE_TESTS and COPPICE_BENCH to OFF")
endif()
set(COPPICE_SANITIZE "" CACHE STRING "What -fsanitize= is given; empty for none")
option(COPPICE_PLAIN_PROGRAMS "Compile most tests and examples without COPPICE_SANITIZE" OFF)
option(COPPICE_QUICK_BUILD "Compile as for the tests, but leave all of runtime/ unoptimised" OFF)
mark_as_advanced(COPPICE_PLAIN_PROGRAMS COPPICE_QUICK_BUILD)

# First, because an enclosing project may have modules with the same names.
list(PREPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(compile_options)
include(installed_headers)
include(coppice_library)
include(precompiled_headers)
include(check_coroutines)
include(fast_debug_build)
include(dependencies)
include(private_namespaces)
include(instrument)

# As part of another project, Coppice uses the batches of its presets, unless that project turns unity
# builds off. The variables do not reach the other project's targets.
if(NOT PROJECT_IS_TOP_LEVEL AND (CMAKE_UNITY_BUILD OR NOT DEFINED CMAKE_UNITY_BUILD))
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 20)
endif()

add_subdirectory(actors)
add_subdirectory(supervision)
add_subdirectory(runtime)

include(shared_libraries)
include(package)

# CMake's unity build is for the libraries. Test files define clashing names, so tests/batches.cmake
# batches them in another way.
set(CMAKE_UNITY_BUILD OFF)

if(COPPICE_EXAMPLES)
  add_subdirectory(examples)
endif()
if(COPPICE_KAFKA AND (COPPICE_EXAMPLES OR COPPICE_BENCH OR COPPICE_TESTS))
  add_subdirectory(tests/kafka)
endif()
if(COPPICE_BENCH)
  add_subdirectory(bench)
endif()
if(COPPICE_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(COPPICE_POSTGRESQL AND (COPPICE_EXAMPLES OR COPPICE_TESTS))
  add_subdirectory(tests/kubernetes)
endif()
if(COPPICE_PLAIN_PROGRAMS)
  include(plain_programs)
endif()
