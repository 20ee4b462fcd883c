# SPDX-License-Identifier: BSD-3-Clause
# The benchmarks include this file in the build of another commit.
# It adds this commit's services, so that both builds run the same workload.
set(bench_sources ${CMAKE_CURRENT_LIST_DIR})
function(add_bench_services)
  add_executable(against_counter_service EXCLUDE_FROM_ALL ${bench_sources}/counter_service.cpp)
  target_link_libraries(against_counter_service PRIVATE coppice_runtime)
  add_executable(against_network_service EXCLUDE_FROM_ALL ${bench_sources}/network/service.cpp)
  target_link_libraries(against_network_service PRIVATE coppice_runtime)
  add_executable(against_aged_service EXCLUDE_FROM_ALL ${bench_sources}/aged/service.cpp)
  target_link_libraries(against_aged_service PRIVATE coppice_runtime)
  add_executable(against_production_service EXCLUDE_FROM_ALL
                 ${bench_sources}/production/service.cpp)
  target_link_libraries(against_production_service PRIVATE coppice_runtime)

  set(savina ${bench_sources}/savina)
  add_executable(against_savina EXCLUDE_FROM_ALL ${savina}/coppice_main.cpp
                 ${savina}/messaging_rows.cpp ${savina}/creation_rows.cpp)
  target_include_directories(against_savina PRIVATE ${bench_sources})
  target_link_libraries(against_savina PRIVATE coppice_runtime_core)
  if(EXISTS ${PROJECT_SOURCE_DIR}/supervision/spawn_child.hpp)
    target_sources(against_savina PRIVATE ${savina}/owned_rows.cpp)
  else()
    target_compile_definitions(against_savina PRIVATE SAVINA_WITHOUT_OWNED_ROWS)
  endif()
endfunction()
# Deferred, so that the project's compiler options apply.
cmake_language(DEFER CALL add_bench_services)
