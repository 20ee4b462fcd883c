# SPDX-License-Identifier: BSD-3-Clause
coppice_layer()
add_compile_options(${COPPICE_FEWER_CHECKS})

# Each module and each engine is compiled once, with its own dependencies. Two libraries bundle the
# objects: `runtime_core` has the modules, and `runtime` also has the engines. Each is complete by
# itself, because they differ in the definition of `bundled_engines`.
coppice_library(runtime LAYER runtime
                SOURCES engines/bundled.cpp
                HEADERS base/detail/*.hpp config/*.hpp wire/*.hpp cluster/*.hpp http/*.hpp
                        config/detail/*.hpp cluster/detail/*.hpp http/detail/*.hpp
                        store/detail/*.hpp durable/*.hpp durable/detail/*.hpp queue/*.hpp
                        queue/detail/*.hpp single/*.hpp single/detail/*.hpp engines/*/*.hpp
                        node/*.hpp process/*.hpp process/detail/*.hpp tcp/*.hpp
                LINKS coppice_supervision)
coppice_library(runtime_core LAYER runtime SOURCES engines/bundled.cpp LINKS coppice_supervision)
# Only a program that uses the HTTP client then loads libcurl.
target_link_options(coppice_runtime_core INTERFACE LINKER:--as-needed)

# coppice_objects(NAME FOLDER LIBRARY...): the target coppice_NAME, from all sources below FOLDER.
function(coppice_objects name folder)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folder}/*.cpp)
  add_library(coppice_${name} OBJECT ${sources})
  if(CMAKE_UNITY_BUILD)
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP rest)  # for modules with groups
  endif()
  target_include_directories(coppice_${name} PUBLIC ${PROJECT_BINARY_DIR}/include/runtime)
  target_link_libraries(coppice_${name} PUBLIC coppice_supervision PRIVATE Cctz::cctz ${ARGN})
  set_property(TARGET coppice_runtime APPEND PROPERTY COPPICE_PARTS coppice_${name})
endfunction()

function(coppice_module module)
  coppice_objects(${module} ${module} ${ARGN})
  foreach(library coppice_runtime coppice_runtime_core)
    target_sources(${library} PRIVATE $<TARGET_OBJECTS:coppice_${module}>)
  endforeach()
endfunction()

# coppice_engine(NAME LIBRARY...): coppice::NAME, if the option COPPICE_<NAME> is on.
function(coppice_engine name)
  string(TOUPPER ${name} upper)
  if(NOT COPPICE_${upper})
    return()
  endif()
  coppice_objects(${name}_objects engines/${name} Boost::headers ${ARGN})
  coppice_library(${name} LAYER runtime LINKS coppice_runtime_core)
  foreach(library coppice_runtime coppice_${name})
    target_sources(${library} PRIVATE $<TARGET_OBJECTS:coppice_${name}_objects>)
    target_link_libraries(${library} PRIVATE ${ARGN})
  endforeach()
  target_compile_definitions(coppice_runtime PRIVATE COPPICE_WITH_${upper})
endfunction()

coppice_module(base Boost::headers)
coppice_module(config tomlplusplus::tomlplusplus)
coppice_module(wire Boost::headers OpenSSL::SSL OpenSSL::Crypto)
coppice_module(crash)
target_compile_definitions(coppice_crash
                           PRIVATE COPPICE_BACKTRACE_HEADER="${COPPICE_BACKTRACE_HEADER}")
coppice_module(cluster Boost::headers)
coppice_module(http Boost::headers OpenSSL::SSL OpenSSL::Crypto prometheus-cpp::core CURL::libcurl)
target_compile_definitions(coppice_http PRIVATE COPPICE_VERSION="${PROJECT_VERSION}")
coppice_module(tcp Boost::headers OpenSSL::SSL OpenSSL::Crypto)
coppice_module(store SQLite3::SQLite3)
coppice_module(durable Boost::headers OpenSSL::Crypto)
coppice_module(queue)
coppice_module(single)
coppice_module(catalog)
coppice_module(process Boost::headers)
coppice_module(trace Boost::headers OpenSSL::SSL CURL::libcurl)
target_compile_definitions(coppice_trace PRIVATE COPPICE_VERSION="${PROJECT_VERSION}")
target_compile_definitions(coppice_runtime PRIVATE COPPICE_WITH_COLLECTOR)
coppice_module(dashboard Boost::headers)
file(GLOB web_files CONFIGURE_DEPENDS dashboard/web/[a-z]*.*)
set(embed_script ${PROJECT_SOURCE_DIR}/cmake/embed_files.cmake)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/embedded_files.cpp)
add_custom_command(OUTPUT ${embedded} DEPENDS ${embed_script} ${web_files} VERBATIM
                   COMMAND ${CMAKE_COMMAND} -DOUTPUT=${embedded} "-DFILES=${web_files}"
                           -P ${embed_script})
target_sources(coppice_dashboard PRIVATE ${embedded})
set_source_files_properties(${embedded} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
coppice_module(node spdlog::spdlog_header_only CLI11::CLI11)

coppice_engine(etcd OpenSSL::SSL CURL::libcurl Nghttp2::nghttp2 SQLite3::SQLite3)
if(COPPICE_ETCD)
  target_include_directories(coppice_etcd_objects SYSTEM PRIVATE ${PROTOZERO_INCLUDE_DIR})
endif()
coppice_engine(postgresql PostgreSQL::PostgreSQL)
coppice_engine(rabbitmq rabbitmq::rabbitmq)
coppice_engine(kafka RdKafka::rdkafka)

# An object of their own, which the linker leaves out unless a program uses the HTTP client.
set_source_files_properties(http/fetch.cpp http/fetch/redirect.cpp http/fetch/transfer.cpp
                            PROPERTIES UNITY_GROUP curl)
# Asio takes longer to compile than all that is done with it: once for those who need it.
set_source_files_properties(wire/dialler.cpp wire/listener.cpp wire/poller.cpp wire/socket_link.cpp
                            wire/socket_relay.cpp wire/sockets.cpp wire/credential_watch.cpp
                            PROPERTIES UNITY_GROUP asio)
if(NOT CMAKE_UNITY_BUILD_BATCH_SIZE EQUAL 0)  # 0 asks for as few units as possible
  set_source_files_properties(http/client.cpp http/connection.cpp http/connection_requests.cpp
                              http/connection_responses.cpp http/request_reader.cpp http/server.cpp
                              http/websocket.cpp PROPERTIES UNITY_GROUP asio)
  file(GLOB route_sources CONFIGURE_DEPENDS http/routes/*.cpp)
  set_source_files_properties(${route_sources} PROPERTIES UNITY_GROUP routes)
  set_source_files_properties(cluster/group_hosts.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()
set_source_files_properties(trace/http_collector.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# Of a file that is included g++ wants no base with a type of its own, and no parameter that is named
# like a type of its neighbours. For json.cpp see there. secret.cpp and text.cpp reuse their names.
set_source_files_properties(config/liveness_options.cpp base/json.cpp
                            config/secret.cpp config/text.cpp wire/association.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT "$CACHE{CMAKE_UNITY_BUILD}" STREQUAL "OFF")  # clang-tidy needs each file's own options
  set_target_properties(coppice_wire coppice_http PROPERTIES
                        UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
endif()

add_library(coppice_json_for_programs OBJECT base/json.cpp)
target_compile_definitions(coppice_json_for_programs PRIVATE COPPICE_JSON_FOR_PROGRAMS)
target_compile_options(coppice_json_for_programs PRIVATE $<$<CONFIG:Debug>:-O0>)
target_link_libraries(coppice_json_for_programs PRIVATE Boost::headers)
set_target_properties(coppice_json_for_programs PROPERTIES CXX_VISIBILITY_PRESET hidden)

# CLI11 and toml++ are headers only: users of the package need the others at link time. spdlog's
# library is only for programs that rely on getting it from here.
foreach(library coppice_runtime coppice_runtime_core)
  target_sources(${library} PRIVATE $<TARGET_OBJECTS:coppice_json_for_programs>)
  target_link_libraries(${library} PRIVATE
                        spdlog::spdlog OpenSSL::SSL OpenSSL::Crypto prometheus-cpp::core
                        SQLite3::SQLite3 CURL::libcurl Libbacktrace::backtrace Cctz::cctz
                        $<BUILD_INTERFACE:CLI11::CLI11>
                        $<BUILD_INTERFACE:tomlplusplus::tomlplusplus>)
  # Private headers include it, and the command and the tests include those.
  target_link_libraries(${library} INTERFACE $<BUILD_INTERFACE:Cctz::cctz>)
endforeach()

coppice_library(runtime_testing LAYER runtime
                SOURCES testing/*.cpp
                HEADERS testing/*.hpp
                LINKS coppice_runtime coppice_actors_testing)

# The command `coppice`: works on clusters, from a shell. No part of the package's libraries; what
# it is made of is compiled once for itself and its tests.
file(GLOB_RECURSE command_sources CONFIGURE_DEPENDS command/*.cpp)
list(FILTER command_sources EXCLUDE REGEX /main\\.cpp$)
add_library(coppice_command_parts OBJECT ${command_sources})
target_link_libraries(coppice_command_parts PUBLIC coppice_runtime
                      PRIVATE CLI11::CLI11 Boost::headers OpenSSL::SSL CURL::libcurl)
cmake_path(RELATIVE_PATH CMAKE_INSTALL_FULL_DOCDIR BASE_DIRECTORY "${CMAKE_INSTALL_FULL_BINDIR}"
           OUTPUT_VARIABLE bindir_to_docdir)
target_compile_definitions(coppice_command_parts PRIVATE COPPICE_VERSION="${PROJECT_VERSION}"
                           COPPICE_BINDIR_TO_DOCDIR="${bindir_to_docdir}")
add_executable(coppice_command command/main.cpp)
set_target_properties(coppice_command PROPERTIES OUTPUT_NAME coppice INSTALL_RPATH_USE_LINK_PATH ON)
target_link_libraries(coppice_command PRIVATE coppice_command_parts)
# The package coppice-runtime depends on what the command loads, and a service may need spdlog.
target_link_options(coppice_command PRIVATE
                    LINKER:--push-state,--no-as-needed,$<TARGET_FILE:spdlog::spdlog>,--pop-state)
coppice_instrument(coppice_command)
install(TARGETS coppice_command)
include(command_help)

# Each unit parses the same headers. Larger ones are inlined less, which these modules can afford.
if(NOT CMAKE_UNITY_BUILD_BATCH_SIZE EQUAL 0)
  set_target_properties(coppice_command_parts coppice_config coppice_node
                        PROPERTIES UNITY_BUILD_BATCH_SIZE 34)
endif()

# Debug builds leave the modules unoptimised that are on no hot path of the tests. Optimising one
# more than doubles its build time.
set(unoptimised base config crash http trace catalog dashboard node process single command_parts
                etcd_objects postgresql_objects rabbitmq_objects kafka_objects)
set(optimised wire cluster store durable queue tcp runtime_testing)
if(COPPICE_QUICK_BUILD)
  list(APPEND unoptimised ${optimised})
  set(optimised "")
endif()

set(common_headers <coppice/actors/detail/core.hpp> <coppice/actors/log.hpp>
                   <coppice/runtime/durable/durable.hpp> <coppice/runtime/node/node.hpp>
                   <coppice/supervision/groups/detail/node_context.hpp> <algorithm> <charconv>
                   <condition_variable> <deque> <filesystem> <fstream> <functional> <future> <map>
                   <random> <set> <sstream> <thread> <unordered_map>)
coppice_header_set(optimised LIBRARY ${common_headers} LINKS coppice_runtime)
coppice_header_set(unoptimised LIBRARY ${common_headers} LINKS coppice_runtime
                   OPTIONS $<$<CONFIG:Debug>:-O0>)
foreach(name IN LISTS optimised)
  coppice_use_headers(optimised coppice_${name})
endforeach()
foreach(name IN LISTS unoptimised)
  if(TARGET coppice_${name})
    coppice_use_headers(unoptimised coppice_${name})
    target_compile_options(coppice_${name} PRIVATE $<$<CONFIG:Debug>:-O0>)
  endif()
endforeach()
target_compile_options(coppice_command PRIVATE $<$<CONFIG:Debug>:-O0>)

# These handle no messages or requests of a service, and compile a quarter faster this way.
foreach(target coppice_config coppice_dashboard coppice_node coppice_command_parts)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
endforeach()
