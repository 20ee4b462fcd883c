# SPDX-License-Identifier: BSD-3-Clause
# The service of ../transfers.py and ../shard_faults.py. `./dev test` does not build it.
add_executable(transfers_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(transfers_service PRIVATE coppice_runtime)
add_executable(transfers_relay EXCLUDE_FROM_ALL relay.cpp)
target_include_directories(transfers_relay PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(transfers_relay PRIVATE Threads::Threads)
add_dependencies(transfers_service coppice_command transfers_relay)
coppice_instrument(transfers_service)

add_test(NAME build_transfers_service
         COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target transfers_service)
set_tests_properties(build_transfers_service PROPERTIES
                     TIMEOUT 1800 LABELS servers FIXTURES_SETUP transfers_service RUN_SERIAL ON)

set(harness ${PROJECT_SOURCE_DIR}/tests/harness/run.sh)
foreach(server etcd postgresql rabbitmq)
  add_test(NAME transfers.${server}
           COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/../transfers.py ${PROJECT_BINARY_DIR}
                   --server ${server} --transfers 5000 --faults 10)
  set_tests_properties(transfers.${server} PROPERTIES
                       TIMEOUT 900 LABELS servers FIXTURES_REQUIRED transfers_service
                       PROCESSORS 2 COST 100)
endforeach()

add_test(NAME smoke.shards
         COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/../shard_faults.py ${PROJECT_BINARY_DIR}
                 --only smoke)
set_tests_properties(smoke.shards PROPERTIES
                     TIMEOUT 900 LABELS "servers;smoke;processes" FIXTURES_REQUIRED transfers_service
                     PROCESSORS 2 COST 100)
