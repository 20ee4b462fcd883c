# SPDX-License-Identifier: BSD-3-Clause
# Precompiled headers that several targets share. They halve clang's time for a typical source.
# g++ gains nothing from them, so its builds also report includes that a source lacks.

# coppice_header_set(NAME TYPE HEADER... LINKS LIBRARY... [OPTIONS OPTION...]): defines a set. TYPE is
# LIBRARY or PROGRAM, because their position-independent code differs. The targets that use the set
# must have its optimisation and sanitizer options: those of the current directory, and OPTIONS.
function(coppice_header_set name type)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "LINKS;OPTIONS")
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_DISABLE_PRECOMPILE_HEADERS
     OR NOT PROJECT_IS_TOP_LEVEL)
    return()
  endif()
  set(source ${PROJECT_BINARY_DIR}/precompiled_headers.cpp)
  file(CONFIGURE OUTPUT ${source} CONTENT "// CMake precompiles headers only for a target with a source.\n")
  add_library(headers_${name} OBJECT EXCLUDE_FROM_ALL ${source})
  if(type STREQUAL "PROGRAM")
    set_target_properties(headers_${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(headers_${name} PRIVATE -fPIE)
  endif()
  foreach(library IN LISTS arg_LINKS)  # not linked, so that the set does not wait for them
    target_include_directories(headers_${name} PRIVATE
                               $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
  endforeach()
  target_precompile_headers(headers_${name} PRIVATE ${arg_UNPARSED_ARGUMENTS})
  # With a timestamp in the file, the compiler cache would never find it again.
  target_compile_options(headers_${name} PRIVATE "SHELL:-Xclang -fno-pch-timestamp" ${arg_OPTIONS})
  set_target_properties(headers_${name} PROPERTIES UNITY_BUILD OFF)
endfunction()

# coppice_use_headers(NAME TARGET...)
function(coppice_use_headers name)
  if(TARGET headers_${name})
    foreach(target IN LISTS ARGN)
      target_precompile_headers(${target} REUSE_FROM headers_${name})
    endforeach()
  endif()
endfunction()
