# SPDX-License-Identifier: BSD-3-Clause
# The latency, status and certificate metrics, and the alerting rules that use them.

add_executable(test_monitoring http_metrics_test.cpp store_metrics_test.cpp)
target_link_libraries(test_monitoring PRIVATE doctest_main coppice_runtime_core)
coppice_instrument(test_monitoring)
if("$CACHE{CMAKE_UNITY_BUILD}" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set_target_properties(test_monitoring PROPERTIES UNITY_BUILD ON)
endif()
foreach(name http_metrics_test store_metrics_test)
  add_test(NAME monitoring.${name} COMMAND test_monitoring --source-file=*/${name}.cpp)
endforeach()

function(monitoring_script name)
  add_test(NAME monitoring.${name}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${PROJECT_BINARY_DIR})
endfunction()
monitoring_script(rules_test)
add_test(NAME monitoring.manual_test
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manual_test.sh ${PROJECT_SOURCE_DIR})
if(COPPICE_EXAMPLES)
  monitoring_script(node_metrics_test)
endif()
get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES
                     TIMEOUT 240 LABELS monitoring ENVIRONMENT "${sanitizer_options}")
set_property(TEST monitoring.manual_test PROPERTY TIMEOUT)  # it is part of `./dev test`
set_property(TEST monitoring.rules_test APPEND PROPERTY LABELS tools)
uses_threads(test_monitoring monitoring.http_metrics_test monitoring.store_metrics_test)
if(COPPICE_EXAMPLES)
  set_property(TEST monitoring.node_metrics_test APPEND PROPERTY LABELS long)
  real_time_tests(monitoring.node_metrics_test)
  process_tests(monitoring.node_metrics_test)
endif()

add_test(NAME install.alerts
         COMMAND ${CMAKE_COMMAND} -E compare_files ${PROJECT_SOURCE_DIR}/cmake/monitoring/alerts.yml
                 ${PROJECT_BINARY_DIR}/tests/install/prefix/share/coppice/monitoring/alerts.yml)
set_tests_properties(install.alerts PROPERTIES
                     TIMEOUT 60 LABELS install FIXTURES_REQUIRED installed)

if(COPPICE_EXAMPLES)
  # `./dev check smoke` builds no examples by itself.
  add_test(NAME build_monitored_cluster
           COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR}
                   --target coppice_command hooks catalog kafka_mock)
  set_tests_properties(build_monitored_cluster PROPERTIES
                       TIMEOUT 1800 LABELS servers FIXTURES_SETUP monitored_cluster RUN_SERIAL ON)
  add_test_or_skip(smoke.prometheus
                   ${CMAKE_CURRENT_SOURCE_DIR}/prometheus_test.sh ${PROJECT_BINARY_DIR})
  set_tests_properties(smoke.prometheus PROPERTIES
                       TIMEOUT 600 LABELS "servers;smoke" FIXTURES_REQUIRED monitored_cluster)
  process_tests(smoke.prometheus)
endif()
