# SPDX-License-Identifier: BSD-3-Clause
# Finds the libraries that this configuration needs, and names all missing ones in one error.

set(missing_dependencies "")

# coppice_needs(DESCRIPTION PACKAGE [FIND-ARGUMENT...])
macro(coppice_needs description package)
  find_package(${package} ${ARGN} QUIET)
  if(NOT ${package}_FOUND)
    string(APPEND missing_dependencies "  ${description}\n")
  endif()
endmacro()

find_package(Threads REQUIRED)
find_package(CAF MODULE QUIET)
if(NOT CAF_FOUND)
  string(APPEND missing_dependencies "  CAF: ${CAF_NOT_FOUND_MESSAGE}\n")
endif()
find_package(Boost 1.81 CONFIG QUIET)  # Boost's own package: CMake 3.30 has given its module up
if(NOT Boost_FOUND)
  coppice_needs("Boost 1.81 or later" Boost 1.81)
endif()
coppice_needs("spdlog" spdlog)
coppice_needs("CLI11" CLI11)
coppice_needs("OpenSSL 3.0 or later" OpenSSL 3.0)
coppice_needs("toml++" tomlplusplus)
coppice_needs("prometheus-cpp" prometheus-cpp)
coppice_needs("SQLite" SQLite3)
include(sqlite_target)
coppice_needs("cctz" Cctz)
coppice_needs("libbacktrace" Libbacktrace)
coppice_needs("libcurl 7.87 or later" CURL 7.87)
if(COPPICE_POSTGRESQL)
  coppice_needs("libpq 14 or later, for COPPICE_POSTGRESQL" PostgreSQL 14)
endif()
if(COPPICE_RABBITMQ)
  coppice_needs("rabbitmq-c, for COPPICE_RABBITMQ" rabbitmq-c)
endif()
if(COPPICE_KAFKA)
  coppice_needs("librdkafka 2.0 or later, for COPPICE_KAFKA" RdKafka 2.0)
endif()
if(COPPICE_TESTS)
  coppice_needs("doctest, for the tests" doctest)
  coppice_needs("RapidCheck, for the tests" rapidcheck)
  find_path(MPACK_INCLUDE_DIR mpack.h)
  find_library(MPACK_LIBRARY mpack)
  mark_as_advanced(MPACK_INCLUDE_DIR MPACK_LIBRARY)
  if(NOT MPACK_INCLUDE_DIR OR NOT MPACK_LIBRARY)
    string(APPEND missing_dependencies "  libmpack, for the tests\n")
  endif()
endif()

if(missing_dependencies)
  message(FATAL_ERROR
          "Coppice needs these libraries and their headers, which were not found:\n"
          "${missing_dependencies}"
          "Install them, or add their prefix to CMAKE_PREFIX_PATH. On Debian and Ubuntu, run "
          "`cmake/packages.sh build test`. The development container has all of them: see "
          "docs/platforms.md.")
endif()
