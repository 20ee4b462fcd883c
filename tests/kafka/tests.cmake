# SPDX-License-Identifier: BSD-3-Clause
# The Kafka suite. Only test_kafka_rules needs no server.
add_executable(test_kafka_rules kafka/rules_test.cpp kafka/backlog_test.cpp)
add_executable(test_kafka_client EXCLUDE_FROM_ALL kafka/producer_test.cpp kafka/consumer_test.cpp
                                                  kafka/health_test.cpp kafka/resend_test.cpp)
foreach(program test_kafka_rules test_kafka_client)
  target_link_libraries(${program} PRIVATE doctest_main coppice_runtime RdKafka::rdkafka)
  coppice_instrument(${program})
endforeach()
add_dependencies(test_kafka_client kafka_mock)
foreach(name rules_test backlog_test)
  add_test_file(kafka.${name} kafka test_kafka_rules ${CMAKE_CURRENT_LIST_DIR}/${name}.cpp)
endforeach()

foreach(program kafka_service test_kafka_client)
  add_test(NAME build_${program}
           COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target ${program})
  set_tests_properties(build_${program} PROPERTIES
                       TIMEOUT 1800 LABELS servers FIXTURES_SETUP ${program} RUN_SERIAL ON)
endforeach()

foreach(name producer_test consumer_test health_test resend_test)
  add_test_or_skip(kafka.${name} test_kafka_client --source-file=*/${name}.cpp)
  set_tests_properties(kafka.${name} PROPERTIES TIMEOUT 900 LABELS servers
                       FIXTURES_REQUIRED test_kafka_client ENVIRONMENT "${sanitizer_options}")
endforeach()

function(kafka_scenario test scenario labels)
  add_test_or_skip(${test} ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/kafka/conformance.py
                           ${PROJECT_BINARY_DIR} ${scenario})
  set_tests_properties(${test} PROPERTIES TIMEOUT 900 LABELS "${labels}"
                       FIXTURES_REQUIRED kafka_service ENVIRONMENT "${sanitizer_options}")
endfunction()
kafka_scenario(smoke.kafka basics "servers;smoke")
foreach(scenario foreign slow_handlers outage durable poison retention pause_and_drain faults
                 cooperative_faults memory tls sasl stalled)
  kafka_scenario(kafka.${scenario} ${scenario} servers)
endforeach()
