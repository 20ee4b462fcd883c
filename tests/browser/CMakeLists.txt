# SPDX-License-Identifier: BSD-3-Clause
# Tests in Chromium: `./dev check browser`. `./dev test` neither builds nor runs them.
add_executable(browser_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(browser_service PRIVATE coppice_runtime)
add_dependencies(browser_service coppice_command)
coppice_instrument(browser_service)

add_test(NAME build_browser_service
         COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target browser_service)
set_tests_properties(build_browser_service PROPERTIES
                     TIMEOUT 1800 LABELS "servers;browser" FIXTURES_SETUP browser_service
                     RUN_SERIAL ON)

add_test(NAME browser.dashboard
         COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/dashboard_test.py
                 $<TARGET_FILE:coppice_command> $<TARGET_FILE:browser_service>)
set_tests_properties(browser.dashboard PROPERTIES
                     TIMEOUT 600 LABELS "servers;browser" FIXTURES_REQUIRED browser_service
                     SKIP_RETURN_CODE 77 RUN_SERIAL ON ENVIRONMENT "${sanitizer_options}")

if(COPPICE_EXAMPLES)
  add_dependencies(browser_service chat fleet https_service)
  foreach(example chat fleet)
    add_test(NAME browser.${example}
             COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/${example}_test.py ${PROJECT_BINARY_DIR})
    set_tests_properties(browser.${example} PROPERTIES
                         TIMEOUT 600 LABELS "servers;browser" FIXTURES_REQUIRED browser_service
                         SKIP_RETURN_CODE 77 ENVIRONMENT "${sanitizer_options}")
  endforeach()
endif()

add_executable(origins_service EXCLUDE_FROM_ALL origins_service.cpp)
target_link_libraries(origins_service PRIVATE coppice_runtime)
coppice_instrument(origins_service)
add_dependencies(browser_service origins_service)

foreach(scenario cross_origin nginx)
  add_test(NAME browser.${scenario}
           COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/origins_test.py ${PROJECT_BINARY_DIR}
                   ${scenario})
  set_tests_properties(browser.${scenario} PROPERTIES
                       TIMEOUT 600 LABELS "servers;browser" FIXTURES_REQUIRED browser_service
                       SKIP_RETURN_CODE 77 ENVIRONMENT "${sanitizer_options}")
endforeach()

# Builds the manual's site, in build/docs of the source tree.
add_test(NAME browser.site COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/site_test.py)
set_tests_properties(browser.site PROPERTIES
                     TIMEOUT 600 LABELS "servers;browser" SKIP_RETURN_CODE 77)

get_directory_property(browser_tests TESTS)
list(FILTER browser_tests INCLUDE REGEX "^browser\\.")
process_tests(${browser_tests})
