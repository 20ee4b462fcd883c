# SPDX-License-Identifier: BSD-3-Clause
# What programs need in a build with sanitizers or tests.

# The usage requirements of sanitized libraries, for coppice::actors and for pkg-config.
set(COPPICE_USER_COMPILE_OPTIONS "")
set(COPPICE_USER_LINK_OPTIONS "")
if(COPPICE_SANITIZE)
  set(COPPICE_USER_COMPILE_OPTIONS -fsanitize=${COPPICE_SANITIZE} -fno-omit-frame-pointer)
  set(COPPICE_USER_LINK_OPTIONS -fsanitize=${COPPICE_SANITIZE})
endif()
if(COPPICE_SANITIZE MATCHES "undefined")
  list(APPEND COPPICE_USER_COMPILE_OPTIONS -fno-sanitize=null)  # see compile_options.cmake
endif()
if(COPPICE_SANITIZE MATCHES "thread")
  list(APPEND COPPICE_USER_LINK_OPTIONS -Wl,-u,coppice_tsan_support)  # actors/caf/adapter_tsan.cpp
endif()
if(COPPICE_PLAIN_PROGRAMS)  # see plain_programs.cmake
  set(COPPICE_USER_COMPILE_OPTIONS "")
endif()
string(JOIN " " pc_compile_options -pthread ${COPPICE_USER_COMPILE_OPTIONS})
string(JOIN " " pc_link_options -pthread ${COPPICE_USER_LINK_OPTIONS})

# coppice_instrument(TARGET...) speeds up the unoptimised programs of a test build.
if((COPPICE_TESTS OR COPPICE_QUICK_BUILD) AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_library(optimised_std OBJECT ${PROJECT_SOURCE_DIR}/tests/support/optimised_std.cpp)
  target_compile_options(optimised_std PRIVATE -O2)
  set_target_properties(optimised_std PROPERTIES UNITY_BUILD OFF)
endif()

function(coppice_instrument)
  if(TARGET optimised_std)
    foreach(target IN LISTS ARGN)
      target_link_options(${target} PRIVATE $<TARGET_OBJECTS:optimised_std>)  # before all objects
      set_property(TARGET ${target} APPEND PROPERTY LINK_DEPENDS $<TARGET_OBJECTS:optimised_std>)
      add_dependencies(${target} optimised_std)
    endforeach()
  endif()
endfunction()
