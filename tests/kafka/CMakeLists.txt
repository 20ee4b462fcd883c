# SPDX-License-Identifier: BSD-3-Clause
# The programs of the Kafka suite; tests.cmake has its tests. The demo and the benchmark also use
# the mock cluster.
add_executable(kafka_mock EXCLUDE_FROM_ALL mock_cluster.cpp)
target_link_libraries(kafka_mock PRIVATE RdKafka::rdkafka)

add_executable(kafka_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(kafka_service PRIVATE coppice_runtime)
target_compile_options(kafka_service PRIVATE ${COPPICE_QUICK_OPTIONS})
add_dependencies(kafka_service kafka_mock coppice_command)
coppice_instrument(kafka_service)
