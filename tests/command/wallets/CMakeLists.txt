# SPDX-License-Identifier: BSD-3-Clause
add_executable(wallets wallets.cpp)
target_link_libraries(wallets PRIVATE coppice_runtime)
coppice_instrument(wallets)

add_test(NAME runbooks.wallets
         COMMAND ${PROJECT_SOURCE_DIR}/tests/runbooks/run.sh
                 ${CMAKE_CURRENT_SOURCE_DIR}/commands.md ${PROJECT_BINARY_DIR})
set_tests_properties(runbooks.wallets PROPERTIES TIMEOUT 600 LABELS runbooks)
real_time_tests(runbooks.wallets)
process_tests(runbooks.wallets)
