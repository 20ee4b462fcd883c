# SPDX-License-Identifier: BSD-3-Clause
#   coppice_fast_debug_build(TARGET [HEADERS <coppice/...>...])
#
# Shortens the rebuilds of TARGET in the configuration Debug: it precompiles HEADERS, by default
# <coppice/coppice.hpp>, and links with lld or gold. Other configurations do not change.

include(CheckLinkerFlag)

# Sets `result` to the option that selects a fast linker for the target, or to nothing.
function(coppice_fast_linker_option result target)
  set(${result} "" PARENT_SCOPE)
  # The project's own choice of a linker wins. lld cannot do the link-time optimisation of g++.
  set(flags "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_DEBUG}")
  foreach(kind EXE SHARED MODULE)
    string(APPEND flags " ${CMAKE_${kind}_LINKER_FLAGS} ${CMAKE_${kind}_LINKER_FLAGS_DEBUG}")
  endforeach()
  foreach(property COMPILE_OPTIONS LINK_OPTIONS LINK_FLAGS LINK_FLAGS_DEBUG LINK_LIBRARIES)
    get_property(value TARGET ${target} PROPERTY ${property})
    string(APPEND flags " ${value}")
  endforeach()
  if(flags MATCHES "-fuse-ld|--ld-path|-flto")
    return()
  endif()
  foreach(property LINKER_TYPE INTERPROCEDURAL_OPTIMIZATION INTERPROCEDURAL_OPTIMIZATION_DEBUG)
    get_property(value TARGET ${target} PROPERTY ${property})
    if(value)
      return()
    endif()
  endforeach()

  foreach(linker lld gold)
    check_linker_flag(CXX -fuse-ld=${linker} coppice_has_${linker})
    if(coppice_has_${linker})
      set(${result} -fuse-ld=${linker} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

function(coppice_fast_debug_build target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" HEADERS)
  if(arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "coppice_fast_debug_build: unknown argument ${arg_UNPARSED_ARGUMENTS}. "
                        "Pass one target, and list its headers after HEADERS.")
  endif()
  string(TOUPPER "${CMAKE_BUILD_TYPE};${CMAKE_CONFIGURATION_TYPES}" configurations)
  # The examples in Coppice's own build share one precompiled header.
  if(NOT configurations MATCHES "(^|;)DEBUG(;|$)" OR CMAKE_PROJECT_NAME STREQUAL "coppice")
    return()
  endif()

  if(NOT arg_HEADERS)
    set(arg_HEADERS <coppice/coppice.hpp>)
  endif()
  foreach(header IN LISTS arg_HEADERS)
    if(NOT header MATCHES "^[<\"]")
      cmake_path(ABSOLUTE_PATH header)
    endif()
    string(REPLACE ">" "$<ANGLE-R>" header "${header}")
    target_precompile_headers(${target} PRIVATE
                              "$<$<AND:$<CONFIG:Debug>,$<COMPILE_LANGUAGE:CXX>>:${header}>")
  endforeach()

  # With the option for modules that a scan adds, g++ ignores precompiled headers.
  get_target_property(scans ${target} CXX_SCAN_FOR_MODULES)
  get_target_property(modules ${target} CXX_MODULE_SETS)
  if(scans MATCHES "NOTFOUND$" AND NOT modules)
    set_target_properties(${target} PROPERTIES CXX_SCAN_FOR_MODULES OFF)
  endif()

  coppice_fast_linker_option(option ${target})
  if(option)
    target_link_options(${target} PRIVATE $<$<CONFIG:Debug>:${option}>)
  endif()
endfunction()
