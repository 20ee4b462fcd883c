# SPDX-License-Identifier: BSD-3-Clause
# coppice_bench runs the row programs beside it and prints the table; see README.md.
add_compile_options(${COPPICE_QUICK_OPTIONS})
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})

# The driver times the compiler on our actor header, with the include roots of that layer.
add_executable(coppice_bench driver.cpp)
set(includes $<TARGET_PROPERTY:coppice_actors,INTERFACE_INCLUDE_DIRECTORIES>)
target_compile_definitions(coppice_bench PRIVATE
  "BENCH_CXX=\"${CMAKE_CXX_COMPILER}\""
  "BENCH_SOURCES=\"${CMAKE_CURRENT_SOURCE_DIR}\""
  "BENCH_INCLUDES=\"$<JOIN:${includes},:>\"")

add_executable(bench_coppice_rows coppice_rows.cpp coppice_supervision_rows.cpp coppice_guards.cpp
                                  coppice_owned_rows.cpp coppice_scale_rows.cpp)
target_link_libraries(bench_coppice_rows PRIVATE coppice_supervision)
add_executable(bench_shared_rows EXCLUDE_FROM_ALL $<TARGET_OBJECTS:bench_coppice_rows>)
target_link_libraries(bench_shared_rows PRIVATE coppice_shared)
set_target_properties(bench_shared_rows PROPERTIES LINKER_LANGUAGE CXX)

add_executable(bench_caf_rows peers/caf_rows.cpp)
target_include_directories(bench_caf_rows PRIVATE .)
target_link_libraries(bench_caf_rows PRIVATE CAF::core)

# Our rows between nodes.
add_executable(bench_coppice_remote_rows coppice_remote_rows.cpp coppice_trouble_rows.cpp
                                         coppice_channel_rows.cpp coppice_registry_rows.cpp
                                         coppice_group_rows.cpp coppice_state_rows.cpp
                                         coppice_collection_rows.cpp coppice_socket_rows.cpp
                                         coppice_cluster_state_rows.cpp coppice_http_rows.cpp
                                         coppice_load.cpp coppice_overload_rows.cpp
                                         coppice_pool_rows.cpp coppice_outbox_rows.cpp
                                         coppice_reminder_rows.cpp coppice_monitoring_rows.cpp
                                         coppice_process_rows.cpp coppice_bulk_rows.cpp)
target_link_libraries(bench_coppice_remote_rows PRIVATE coppice_runtime SQLite3::SQLite3 CURL::libcurl)
set_source_files_properties(coppice_http_rows.cpp PROPERTIES
                            COMPILE_DEFINITIONS "BENCH_SOURCES=\"${CMAKE_CURRENT_SOURCE_DIR}\"")

# A whole service in one process and on three nodes, and Redis. These are built only on request,
# so that a default build does not need hiredis.
add_executable(bench_counter_service EXCLUDE_FROM_ALL counter_service.cpp)
target_link_libraries(bench_counter_service PRIVATE coppice_runtime)
add_executable(bench_service_rows EXCLUDE_FROM_ALL service_rows.cpp peers/redis_reference.cpp)
target_include_directories(bench_service_rows PRIVATE .)
target_link_libraries(bench_service_rows PRIVATE hiredis Threads::Threads)
# For all sources, because clang-tidy checks a header with the options of any one of them.
add_compile_definitions(
  "BENCH_UNPACK=\"${PROJECT_SOURCE_DIR}/cmake/unpacked.sh\""
  "BENCH_UNPACKED=\"${PROJECT_BINARY_DIR}/servers\"")
foreach(program coppice_bench bench_service_rows)
  target_compile_definitions(${program} PRIVATE
    "BENCH_SERVICE=\"$<TARGET_FILE:bench_counter_service>\""
    "BENCH_COMMAND=\"$<TARGET_FILE:coppice_command>\"")
endforeach()
add_dependencies(bench_service_rows bench_counter_service coppice_command)

# The client of the network rows links no Coppice library, so it can measure any commit's service.
add_executable(bench_network_service EXCLUDE_FROM_ALL network/service.cpp)
target_link_libraries(bench_network_service PRIVATE coppice_runtime)
add_executable(bench_network_rows EXCLUDE_FROM_ALL network/network_rows.cpp)
target_include_directories(bench_network_rows PRIVATE .)
target_link_libraries(bench_network_rows PRIVATE OpenSSL::SSL)
add_dependencies(bench_network_rows bench_network_service coppice_command)

# What goes to servers, which servers.sh starts.
add_executable(bench_server_rows server_rows.cpp)
target_link_libraries(bench_server_rows PRIVATE coppice_runtime Boost::headers CURL::libcurl
                      PostgreSQL::PostgreSQL rabbitmq::rabbitmq)
add_executable(bench_kafka_rows kafka_rows.cpp)
target_link_libraries(bench_kafka_rows PRIVATE coppice_runtime SQLite3::SQLite3 RdKafka::rdkafka)
add_dependencies(bench_kafka_rows kafka_mock)

# The driver compiles them, where Erlang is installed.
configure_file(peers/otp_echo.erl otp_echo.erl COPYONLY)
configure_file(peers/otp_registry_rows.erl otp_registry_rows.erl COPYONLY)
configure_file(peers/otp_rows.erl otp_rows.erl COPYONLY)
configure_file(peers/otp_remote_rows.erl otp_remote_rows.erl COPYONLY)

add_dependencies(coppice_bench bench_coppice_rows bench_coppice_remote_rows bench_caf_rows)

add_executable(bench_shard_service EXCLUDE_FROM_ALL shard_service.cpp)
target_link_libraries(bench_shard_service PRIVATE coppice_runtime)

add_executable(bench_aged_service EXCLUDE_FROM_ALL aged/service.cpp)
target_link_libraries(bench_aged_service PRIVATE coppice_runtime)
add_dependencies(bench_aged_service coppice_command)

add_executable(bench_production_service EXCLUDE_FROM_ALL production/service.cpp)
target_link_libraries(bench_production_service PRIVATE coppice_runtime)
add_dependencies(bench_production_service coppice_command)

add_executable(bench_in_memory_service EXCLUDE_FROM_ALL in_memory/service.cpp)
target_link_libraries(bench_in_memory_service PRIVATE coppice_runtime)
add_dependencies(bench_in_memory_service coppice_command)

add_subdirectory(savina)
