# SPDX-License-Identifier: BSD-3-Clause
# Real clients and proxies in front of real nodes.
add_executable(traffic_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(traffic_service PRIVATE coppice_runtime)
add_dependencies(traffic_service coppice_command)
coppice_instrument(traffic_service)

add_test(NAME build_traffic_service
         COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target traffic_service)
set_tests_properties(build_traffic_service PROPERTIES
                     TIMEOUT 1800 LABELS servers FIXTURES_SETUP traffic_service RUN_SERIAL ON)

set(scripts delivery restarts)
if(NOT COPPICE_SANITIZE)  # a sanitizer's own memory would fill the node
  list(APPEND scripts limits memory_cap)
endif()
foreach(script IN LISTS scripts)
  add_test(NAME traffic.${script}
           COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py ${PROJECT_BINARY_DIR})
  set_tests_properties(traffic.${script} PROPERTIES
                       TIMEOUT 900 LABELS servers FIXTURES_REQUIRED traffic_service
                       SKIP_RETURN_CODE 77 ENVIRONMENT "${sanitizer_options}")
  process_tests(traffic.${script})
endforeach()
