# SPDX-License-Identifier: BSD-3-Clause
# The frozen stores of all releases. run.sh has the tests that need a build of the previous release.
add_executable(upgrade_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(upgrade_service PRIVATE coppice_runtime)
add_dependencies(upgrade_service coppice_command)
coppice_instrument(upgrade_service)

add_test(NAME build_upgrade_service
         COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target upgrade_service)
set_tests_properties(build_upgrade_service PROPERTIES
                     TIMEOUT 1800 LABELS servers FIXTURES_SETUP upgrade_service RUN_SERIAL ON)

add_test(NAME upgrade.frozen_stores
         COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/frozen_stores.py
                 $<TARGET_FILE:coppice_command> $<TARGET_FILE:upgrade_service>)
set_tests_properties(upgrade.frozen_stores PROPERTIES
                     TIMEOUT 900 LABELS servers FIXTURES_REQUIRED upgrade_service
                     ENVIRONMENT "${sanitizer_options}")
process_tests(upgrade.frozen_stores)
