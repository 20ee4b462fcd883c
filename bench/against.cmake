# SPDX-License-Identifier: BSD-3-Clause
# `coppice_bench --against` includes this file in the build of the other commit. It adds this
# commit's counter service, so that both builds run the same workload.
set(counter_service_source ${CMAKE_CURRENT_LIST_DIR}/counter_service.cpp)
function(add_counter_service)
  add_executable(against_counter_service EXCLUDE_FROM_ALL ${counter_service_source})
  target_link_libraries(against_counter_service PRIVATE coppice_runtime)
endfunction()
# Deferred, so that the project's compiler options apply.
cmake_language(DEFER CALL add_counter_service)
