# SPDX-License-Identifier: BSD-3-Clause
# Precompiled headers that several targets share. They halve clang's time for a typical source.
# g++ gains only where a source is small and unoptimised. It compiles the libraries and the tests
# without them, and so also reports includes that a source lacks.

# coppice_header_set(NAME TYPE HEADER... LINKS LIBRARY... [OPTIONS OPTION...] [ALSO_GCC]): defines a
# set. TYPE is LIBRARY or PROGRAM, because their position-independent code differs. The targets that
# use the set must have its optimisation and sanitizer options: those of the current directory, and
# OPTIONS. With ALSO_GCC, a Debug build of the tests with g++ uses the set too.
function(coppice_header_set name type)
  cmake_parse_arguments(PARSE_ARGV 2 arg ALSO_GCC "" "LINKS;OPTIONS")
  set(compilers Clang)
  if(arg_ALSO_GCC AND COPPICE_TESTS AND CMAKE_BUILD_TYPE STREQUAL "Debug")
    list(APPEND compilers GNU)
  endif()
  if(NOT CMAKE_CXX_COMPILER_ID IN_LIST compilers OR CMAKE_DISABLE_PRECOMPILE_HEADERS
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
  # With a timestamp in the file, plain ccache would never find it again.
  target_compile_options(headers_${name} PRIVATE ${arg_OPTIONS}
                         "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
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
