# SPDX-License-Identifier: BSD-3-Clause
# The mock cluster, which the demo and the benchmark also use.
add_executable(kafka_mock EXCLUDE_FROM_ALL mock_cluster.cpp)
target_link_libraries(kafka_mock PRIVATE RdKafka::rdkafka)
