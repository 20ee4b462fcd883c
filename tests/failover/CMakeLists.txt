# SPDX-License-Identifier: BSD-3-Clause
# The service of faults.py. Only `./dev check failover` builds and runs it.
add_executable(failover_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(failover_service PRIVATE coppice_runtime)
add_dependencies(failover_service coppice_command)
coppice_instrument(failover_service)

add_test(NAME failover.history COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/history_test.py)
set_tests_properties(failover.history PROPERTIES LABELS store)
