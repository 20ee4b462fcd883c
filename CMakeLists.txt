# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 3.25)
project(coppice VERSION 0.5.0 LANGUAGES CXX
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

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(compile_options)
include(coppice_library)
include(precompiled_headers)
include(check_coroutines)

find_package(Threads REQUIRED)
find_package(CAF 0.17...<0.18 REQUIRED)
find_package(Boost 1.81 CONFIG QUIET)  # Boost's own package: CMake 3.30 has given its module up
if(NOT Boost_FOUND)
  find_package(Boost 1.81 REQUIRED)
endif()
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_package(OpenSSL 3.0 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(SQLite3 REQUIRED)
find_library(COPPICE_CCTZ_LIBRARY cctz REQUIRED)  # Debian 12's has no CMake package
find_package(CURL 7.87 REQUIRED)
if(COPPICE_POSTGRESQL)
  find_package(PostgreSQL 14 REQUIRED)
endif()
if(COPPICE_RABBITMQ)
  find_package(rabbitmq-c REQUIRED)
endif()
if(COPPICE_KAFKA)
  find_package(RdKafka 2.0 REQUIRED)
endif()
include(instrument)

add_subdirectory(actors)
add_subdirectory(supervision)
add_subdirectory(runtime)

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
