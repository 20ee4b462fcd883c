# SPDX-License-Identifier: BSD-3-Clause
# CAF's library is not instrumented; tests/tsan/caf_release.cpp says what that hides from
# ThreadSanitizer. Every program that has to be silent under it is mended with
#
#   coppice_instrument(target...)

if(COPPICE_SANITIZE STREQUAL "thread")
  add_library(caf_release OBJECT ${PROJECT_SOURCE_DIR}/tests/tsan/caf_release.cpp)
  target_link_libraries(caf_release PUBLIC CAF::core)
  set_target_properties(caf_release PROPERTIES CXX_VISIBILITY_PRESET default)
endif()

# The same call speeds up the unoptimised programs of a test build.
if(COPPICE_TESTS AND CMAKE_BUILD_TYPE STREQUAL "Debug")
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
  if(COPPICE_SANITIZE STREQUAL "thread")
    foreach(target IN LISTS ARGN)
      target_link_libraries(${target} PRIVATE caf_release)
      set_target_properties(${target} PROPERTIES ENABLE_EXPORTS ON)
    endforeach()
  endif()
endfunction()
