# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 3.25)
project(starter LANGUAGES CXX)

if(NOT TARGET coppice::runtime)  # in Coppice's own tree it is there already
  find_package(coppice 0.1 REQUIRED COMPONENTS runtime)
endif()

add_executable(starter starter.cpp)
target_link_libraries(starter PRIVATE coppice::runtime)
coppice_check_coroutines(starter)  # rejects code that the compiler gets wrong

# A Debug build is for editing: it parses Coppice's headers only once, and uses a fast linker.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  target_precompile_headers(starter PRIVATE  # add the headers that you begin to use
                            <coppice/actors/failure_kind.hpp>
                            <coppice/runtime/durable/durable.hpp>
                            <coppice/runtime/http/listener.hpp>
                            <coppice/runtime/http/routes.hpp>
                            <coppice/runtime/node/node.hpp>)

  # Your own choice of a linker wins. lld cannot do the link-time optimisation of g++.
  string(JOIN " " flags ${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_DEBUG} ${CMAKE_EXE_LINKER_FLAGS}
         ${CMAKE_EXE_LINKER_FLAGS_DEBUG})
  if(NOT (flags MATCHES "-fuse-ld|-flto" OR CMAKE_LINKER_TYPE OR CMAKE_INTERPROCEDURAL_OPTIMIZATION
          OR CMAKE_INTERPROCEDURAL_OPTIMIZATION_DEBUG))
    include(CheckLinkerFlag)
    check_linker_flag(CXX -fuse-ld=lld USE_LLD)
    check_linker_flag(CXX -fuse-ld=gold USE_GOLD)
    if(USE_LLD)
      target_link_options(starter PRIVATE -fuse-ld=lld)
    elseif(USE_GOLD)
      target_link_options(starter PRIVATE -fuse-ld=gold)
    endif()
  endif()
endif()
