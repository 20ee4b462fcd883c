# SPDX-License-Identifier: BSD-3-Clause
# Which tests use real time, and how they share the cores.
#
#   label `threads`    a doctest file that starts threads or processes; it runs under TSan
#   label `real_time`  those, and the scripts that run programs; not the tests with `servers`
#
# These tests share the five slots of real_time.json, and one that runs a cluster takes two. Their
# costs make them start first. The presets allow seven jobs, so other tests use the cores while they
# wait. Every other doctest file gets COPPICE_ONE_THREAD: it then runs at a low priority, and fails
# if it starts a thread or a process.

set(CTEST_RESOURCE_SPEC_FILE ${CMAKE_CURRENT_LIST_DIR}/real_time.json CACHE INTERNAL "")

set(threaded_tests
    "(actors|command|dashboard|http|process|runtime)\\..*"
    "cluster\\.(attacks|cluster|configuration|crowds|liveness_suspended|members|silent)_test"
    "cluster\\.supervisor_calls_test"
    "config\\.(kafka|keys|mutation|reference)_test"
    "durable\\.(cluster|durable)_test"
    "queue\\.(node_stop|watch_thread)_test"
    "routes\\.frames_test"
    "single\\.(killed|single)_test"
    "store\\.(client|engine|killed|layout|rewind|serving|store)_test"
    "supervision\\.(backoff|children|feed|group|pool_scaling|restart|shutdown|stuck|tree)_test"
    "trace\\.node_test"
    "wire\\.(backlog|certificates|links|poller|tls)_test")

set(threaded_clusters cluster.crowds_test command.store_test dashboard.nodes_test
                      queue.node_stop_test single.killed_test)

# Builds the tests with the label `threads`.
add_custom_target(threaded_tests)
add_dependencies(threaded_tests coppice_command)

# `./dev check delays` preloads this library into them.
add_library(thread_delays MODULE EXCLUDE_FROM_ALL delays/thread_delays.cpp)
target_compile_options(thread_delays PRIVATE -O2)

function(real_time_tests)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS real_time)
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_GROUPS real_time:1 COST 60)
endfunction()

# cluster_tests(TEST...): the tests run several nodes in real time.
function(cluster_tests)
  real_time_tests(${ARGN})
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_GROUPS real_time:2 PROCESSORS 2 COST 100)
endfunction()

# uses_threads(PROGRAM TEST...)
function(uses_threads program)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS threads)
  real_time_tests(${ARGN})
  add_dependencies(threaded_tests ${program})
endfunction()

# classify_test(PROGRAM TEST): applies the lists above to one doctest file.
function(classify_test program test)
  foreach(pattern IN LISTS threaded_tests)
    if(test MATCHES "^${pattern}$")
      uses_threads(${program} ${test})
      if(test IN_LIST threaded_clusters)
        cluster_tests(${test})
      endif()
      return()
    endif()
  endforeach()
  set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT COPPICE_ONE_THREAD=1)
endfunction()
