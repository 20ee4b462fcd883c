# SPDX-License-Identifier: BSD-3-Clause
# Which tests use real time, and how they share the cores.
#
#   label `threads`    doctest cases that use threads, processes, sockets or the clock; they run
#                      under TSan
#   label `real_time`  those, and the scripts that run programs; not the tests with `servers`
#   label `processes`  the long examples, runbooks, smoke tests and browser tests, which CI runs
#                      without sanitizers
#
# The other real-time tests share the five slots of real_time.json, and one that runs a cluster
# takes two. All other doctest cases run with COPPICE_ONE_THREAD; see determinism.hpp.
#
# A file whose cases mostly use real time is listed here. In any other file, such a case is marked:
#
#   TEST_CASE("..." * doctest::test_suite("real_time")) {

set(CTEST_RESOURCE_SPEC_FILE ${CMAKE_CURRENT_LIST_DIR}/real_time.json CACHE INTERNAL "")

# real_time_files(LAYER NAME...): tests/LAYER/NAME_test.cpp is part of test_LAYER_real_time.
function(real_time_files layer)
  list(TRANSFORM ARGN REPLACE ".+" "${layer}.\\0_test")
  set(wholly_real_time ${wholly_real_time} ${ARGN} PARENT_SCOPE)
endfunction()

real_time_files(actors codec_peers coroutine_constructs deferred_work eventually handler_times
                lifetime missing_threads outside own_thread printer scheduler stall stress
                busy_workers using_namespace io_poller flood)
real_time_files(cluster attacks cluster configuration crowds liveness_suspended members silent
                supervisor_calls channel_threads registry_threads relayed_link)
real_time_files(command backup bring_up failure_views load modes output pids remote store
                store_check store_faults tail up whole_nodes identity protocol build_check)
real_time_files(config kafka mutation)
real_time_files(dashboard nodes)
real_time_files(durable cluster durable in_memory_threads)
real_time_files(http buffers client fetch hostile lifecycle listener origins overload protocol server
                stream tls trouble)
real_time_files(ownership blocking eight_workers subtree_races)
real_time_files(process external faults isolated throwing_move)
real_time_files(queue node_stop watch_thread)
real_time_files(routes frames)
real_time_files(runtime actor_log flood log log_writer memory_keeper metrics node node_settings
                orphan_reaper program recorded_keys service_manager signals strategies throw_sites
                two_files embedding)
real_time_files(single killed)
real_time_files(store client engine killed layout rewind serving store)
real_time_files(supervision stuck)
real_time_files(tcp loopback network tls tls_trust workers)
real_time_files(trace node)
real_time_files(wire certificates links listener poller tls)

set(threaded_clusters cluster.crowds_test command.store_test dashboard.nodes_test
                      queue.node_stop_test single.killed_test)

# Builds the tests with the label `threads`.
add_custom_target(threaded_tests)
add_dependencies(threaded_tests coppice_command)

# `./dev check delays` preloads this library into them.
add_library(thread_delays MODULE EXCLUDE_FROM_ALL delays/thread_delays.cpp)
target_compile_options(thread_delays PRIVATE -O2)
# `./dev check release:tsan` preloads this one into the tests with sockets.
add_library(four_processors MODULE EXCLUDE_FROM_ALL delays/four_processors.cpp)
target_compile_options(four_processors PRIVATE -fno-sanitize=all)  # ctest loads it too
target_link_options(four_processors PRIVATE -fno-sanitize=all)

function(real_time_tests)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS real_time)
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_GROUPS real_time:1 COST 60)
endfunction()

# cluster_tests(TEST...): the tests run several nodes in real time.
function(cluster_tests)
  real_time_tests(${ARGN})
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_GROUPS real_time:2 PROCESSORS 2 COST 100)
endfunction()

# process_tests(TEST...): the label `processes`. These tests mostly wait, so CI runs four at a time.
# They need no slot for that, and each counts as two of ctest's jobs.
function(process_tests)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS processes)
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_GROUPS "" PROCESSORS 2 COST 100)
endfunction()

# uses_threads(PROGRAM TEST...)
function(uses_threads program)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS threads)
  set_tests_properties(${ARGN} PROPERTIES TIMEOUT 600)
  real_time_tests(${ARGN})
  add_dependencies(threaded_tests ${program})
endfunction()

# program_of(VARIABLE LAYER NAME): the program that contains tests/LAYER/NAME.cpp.
function(program_of variable layer name)
  if(${layer}.${name} IN_LIST wholly_real_time)
    set(${variable} test_${layer}_real_time PARENT_SCOPE)
  else()
    set(${variable} test_${layer} PARENT_SCOPE)
  endif()
endfunction()
