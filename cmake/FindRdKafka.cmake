# SPDX-License-Identifier: BSD-3-Clause
# Finds librdkafka's C library and defines RdKafka::rdkafka, the name that its own CMake package
# uses. Debian's librdkafka-dev ships no such package. Looks in RdKafka_ROOT first.

find_path(RdKafka_INCLUDE_DIR librdkafka/rdkafka.h)
find_library(RdKafka_LIBRARY rdkafka)
mark_as_advanced(RdKafka_INCLUDE_DIR RdKafka_LIBRARY)

unset(RdKafka_VERSION)
if(EXISTS "${RdKafka_INCLUDE_DIR}/librdkafka/rdkafka.h")
  file(STRINGS "${RdKafka_INCLUDE_DIR}/librdkafka/rdkafka.h" _rdkafka_line
       REGEX "^#define RD_KAFKA_VERSION +0x")
  if(_rdkafka_line MATCHES "0x(..)(..)(..)")
    math(EXPR _rdkafka_major "0x${CMAKE_MATCH_1}")
    math(EXPR _rdkafka_minor "0x${CMAKE_MATCH_2}")
    math(EXPR _rdkafka_patch "0x${CMAKE_MATCH_3}")
    set(RdKafka_VERSION ${_rdkafka_major}.${_rdkafka_minor}.${_rdkafka_patch})
  endif()
endif()

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(RdKafka
  REQUIRED_VARS RdKafka_LIBRARY RdKafka_INCLUDE_DIR
  VERSION_VAR RdKafka_VERSION
  REASON_FAILURE_MESSAGE "Install librdkafka (Debian: librdkafka-dev), or set RdKafka_ROOT.")

if(RdKafka_FOUND AND NOT TARGET RdKafka::rdkafka)
  add_library(RdKafka::rdkafka UNKNOWN IMPORTED)
  set_target_properties(RdKafka::rdkafka PROPERTIES
    IMPORTED_LOCATION "${RdKafka_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${RdKafka_INCLUDE_DIR}")
endif()
