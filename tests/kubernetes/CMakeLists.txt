# SPDX-License-Identifier: BSD-3-Clause
# The programs for run.sh, which `./dev check kubernetes` starts, and a test that needs no cluster.

add_library(shop_objects OBJECT EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(shop_objects PUBLIC coppice_runtime)
target_compile_options(shop_objects PRIVATE ${COPPICE_QUICK_OPTIONS})

add_custom_target(kubernetes_programs)
foreach(number 1 2 3)
  add_executable(shop_${number} EXCLUDE_FROM_ALL build_number.cpp)
  target_compile_definitions(shop_${number} PRIVATE BUILD_NUMBER=${number})
  target_link_libraries(shop_${number} PRIVATE shop_objects)
  add_dependencies(kubernetes_programs shop_${number} coppice_command)
endforeach()

if(COPPICE_TESTS)
  add_test(NAME kubernetes.chart
           COMMAND ${PROJECT_SOURCE_DIR}/tests/harness/run.sh
                   ${CMAKE_CURRENT_SOURCE_DIR}/chart_test.py $<TARGET_FILE:coppice_command>)
  set_tests_properties(kubernetes.chart PROPERTIES
                       TIMEOUT 300 LABELS "kubernetes;tools" SKIP_RETURN_CODE 77)
endif()
