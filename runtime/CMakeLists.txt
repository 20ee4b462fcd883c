# SPDX-License-Identifier: BSD-3-Clause
add_compile_options(${COPPICE_FEWER_CHECKS})

# Each module is a target of its own, so that what it links is its own affair; the component
# `runtime` bundles their objects.
coppice_library(runtime LAYER runtime
                SOURCES *.cpp
                HEADERS config/*.hpp wire/*.hpp cluster/*.hpp http/*.hpp store/detail/*.hpp groups/*.hpp
                        durable/*.hpp durable/detail/*.hpp queue/*.hpp queue/detail/*.hpp single/*.hpp
                        single/detail/*.hpp base/detail/*.hpp node/*.hpp
                LINKS coppice_supervision)

function(coppice_module module)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${module}/*.cpp)
  if(NOT sources)
    return()
  endif()
  add_library(coppice_${module} OBJECT ${sources})
  if(CMAKE_UNITY_BUILD)
    set(number 0)
    foreach(source IN LISTS sources)
      math(EXPR batch "${number} / ${CMAKE_UNITY_BUILD_BATCH_SIZE}")
      math(EXPR number "${number} + 1")
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${batch})
    endforeach()
  endif()
  target_include_directories(coppice_${module} PUBLIC ${PROJECT_BINARY_DIR}/include/runtime)
  target_link_libraries(coppice_${module} PUBLIC coppice_supervision PRIVATE ${ARGN})
  target_sources(coppice_runtime PRIVATE $<TARGET_OBJECTS:coppice_${module}>)
endfunction()

coppice_module(base Boost::headers)
coppice_module(config tomlplusplus::tomlplusplus)
coppice_module(wire Boost::headers OpenSSL::SSL OpenSSL::Crypto)
coppice_module(cluster)
coppice_module(http Boost::headers OpenSSL::SSL OpenSSL::Crypto prometheus-cpp::core CURL::libcurl)
target_compile_definitions(coppice_http PRIVATE COPPICE_VERSION="${PROJECT_VERSION}")
# Asio takes longer to compile than all that is done with it: once for those who need it.
set_source_files_properties(wire/dialler.cpp wire/listener.cpp wire/poller.cpp wire/socket_link.cpp
                            wire/sockets.cpp
                            http/channel.cpp http/client.cpp http/connection.cpp http/server.cpp
                            PROPERTIES UNITY_GROUP asio)
# Of a file that is included g++ wants no base with a type of its own.
set_source_files_properties(cluster/group_hosts.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT "$CACHE{CMAKE_UNITY_BUILD}" STREQUAL "OFF")  # clang-tidy needs each file's own options
  set_target_properties(coppice_wire coppice_http PROPERTIES
                        UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
endif()
coppice_module(store SQLite::SQLite3)
coppice_module(durable)
coppice_module(queue Boost::headers)
coppice_module(single)
coppice_module(engines Boost::headers OpenSSL::Crypto CURL::libcurl SQLite::SQLite3
               PostgreSQL::PostgreSQL rabbitmq::rabbitmq)
set_target_properties(coppice_engines PROPERTIES UNITY_BUILD OFF)
coppice_module(node spdlog::spdlog CLI11::CLI11)

# CLI11 and toml++ are headers only: users of the package need the others at link time.
target_link_libraries(coppice_runtime PRIVATE
                      spdlog::spdlog OpenSSL::SSL OpenSSL::Crypto prometheus-cpp::core
                      SQLite::SQLite3 CURL::libcurl PostgreSQL::PostgreSQL
                      rabbitmq::rabbitmq
                      $<BUILD_INTERFACE:CLI11::CLI11>
                      $<BUILD_INTERFACE:tomlplusplus::tomlplusplus>)

coppice_library(runtime_testing LAYER runtime
                SOURCES testing/*.cpp
                HEADERS testing/*.hpp
                LINKS coppice_runtime coppice_actors_testing)

# The command `coppice`: works on clusters, from a shell. No part of the package's libraries; what
# it is made of is compiled once for itself and its tests.
file(GLOB command_sources CONFIGURE_DEPENDS command/*.cpp)
list(FILTER command_sources EXCLUDE REGEX /main\\.cpp$)
add_library(coppice_command_parts OBJECT ${command_sources})
target_link_libraries(coppice_command_parts PUBLIC coppice_runtime
                      PRIVATE CLI11::CLI11 Boost::headers)
target_compile_definitions(coppice_command_parts PRIVATE COPPICE_VERSION="${PROJECT_VERSION}")
add_executable(coppice_command command/main.cpp)
set_target_properties(coppice_command PROPERTIES OUTPUT_NAME coppice)
target_link_libraries(coppice_command PRIVATE coppice_command_parts)
coppice_instrument(coppice_command)
install(TARGETS coppice_command)

# What reads files, command lines and HTTP is nowhere fast or slow, but an optimiser works longest on
# the libraries that it is made of; where all is tested, with sanitizers, it is left alone.
foreach(target coppice_config coppice_http coppice_node coppice_command_parts coppice_command)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Debug>:-O0>)
endforeach()
